// Package route converts the templates of endpoints between KrakenD's form, /users/{id}, which
// Binnacle shows, and gin's form, /users/:id, in which a stock KrakenD reports them.
package route

import "strings"

// Template returns a reported route in KrakenD's form: ":id" and "*rest" become "{id}" and
// "{rest}". It returns "" for a text such as "404 Not Found", which is neither a path nor the
// name of a router, as orders@file is.
func Template(reported string) string {
	if !strings.HasPrefix(reported, "/") && !strings.Contains(reported, "@") {
		return ""
	}
	if !strings.Contains(reported, "/:") && !strings.Contains(reported, "/*") {
		return reported
	}
	parts := strings.Split(reported, "/")
	for i, p := range parts {
		if len(p) > 1 && (p[0] == ':' || p[0] == '*') {
			parts[i] = "{" + p[1:] + "}"
		}
	}
	return strings.Join(parts, "/")
}

// Forms returns the values of http.route under which a template can be reported.
func Forms(template string) []string {
	parts := strings.Split(template, "/")
	for i, p := range parts {
		if len(p) > 2 && p[0] == '{' && p[len(p)-1] == '}' {
			parts[i] = ":" + p[1:len(p)-1]
		}
	}
	if gin := strings.Join(parts, "/"); gin != template {
		return []string{template, gin}
	}
	return []string{template}
}
