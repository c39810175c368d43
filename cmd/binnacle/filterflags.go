package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/counts/filter"
	"github.com/binnacle-project/binnacle/internal/counts/route"
)

// filterFlags are the filters of binnacle traffic and binnacle requests. They hold the values of each flag
// by the name of its parameter.
type filterFlags map[string]*[]string

// endpointFlag is a route with a method, which is GET by default. It has no parameter of its own.
const endpointFlag = "endpoint"

const filtersHelp = `A filter may be repeated, and then any of its values matches. With --not- before its name, it excludes.
A path such as /users/7 or a whole URL finds its endpoint, and /users/* is a prefix.`

// newFilterFlags declares each filter and its exclusion. Commands differ in the status's placeholder, and in
// what a backend means.
func newFilterFlags(f *pflag.FlagSet, status, backendUsage string) filterFlags {
	flags := filterFlags{}
	usages := map[string]string{
		filter.Node:        "only this `NODE`, by name or id",
		filter.Revision:    "only while nodes ran the revision with this `NUMBER`; 0 is their own file",
		filter.Backend:     backendUsage,
		endpointFlag:       "only this `ENDPOINT`, such as 'POST /users'; a route alone means GET",
		filter.Method:      "only requests with this `METHOD`",
		filter.Route:       "only this `ROUTE`, such as /users/{id}",
		filter.RoutePrefix: "only routes that begin with this `PREFIX`, and those of --route",
		filter.Consumer:    "only the consumer with this `NAME`",
		filter.StatusCode:  "only responses with this `" + status + "`, such as 401 or 5xx",
		filter.Reason:      "only requests with this `REASON` (binnacle traffic reasons lists them)",
	}
	maps.Copy(usages, selectionUsage)
	for name, usage := range usages {
		flag := strings.ReplaceAll(name, "_", "-")
		flags[name] = f.StringArray(flag, nil, usage)
		placeholder, _ := pflag.UnquoteUsage(f.Lookup(flag))
		flags[filter.Not+name] = f.StringArray("not-"+flag, nil, "leave out what --"+flag+" `"+placeholder+"` would select")
	}
	return flags
}

// params returns the filters as parameters. endpoints adds to the values of --endpoint.
func (flags filterFlags) params(endpoints ...string) (url.Values, error) {
	params := url.Values{endpointFlag: endpoints}
	for name, values := range flags {
		for _, v := range *values {
			if v != "" {
				params.Add(name, v)
			}
		}
	}
	for _, not := range []string{"", filter.Not} {
		texts := params[not+endpointFlag]
		params.Del(not + endpointFlag)
		for _, text := range texts {
			e := filter.ParseEndpoint(text, false)
			e.Method = cmp.Or(e.Method, http.MethodGet)
			if route.Template(e.Route) == "" && !strings.Contains(e.Route, "://") {
				return nil, usageError{fmt.Errorf("endpoint %q: want a method and a route, such as 'GET /users/{id}'", text)}
			}
			params.Add(not+filter.Route, e.String())
		}
	}
	if flags.has(endpointFlag) && (len(endpoints) > 0 || flags.has(filter.Method) || flags.has(filter.Route)) {
		return nil, usageError{errors.New("--endpoint already names a method and a route; leave out the others")}
	}
	return params, nil
}

func (flags filterFlags) has(name string) bool { return cmp.Or(*flags[name]...) != "" }

// resolveNames returns params with the ids of their nodes and backends.
func resolveNames(ctx context.Context, c *api.Client, params url.Values) (all api.Filters, _ error) {
	for _, name := range slices.Sorted(maps.Keys(params)) {
		for _, value := range params[name] {
			id, err := resolveName(ctx, c, strings.TrimPrefix(name, filter.Not), value)
			if err != nil {
				return "", err
			}
			all = all.With(name, id)
		}
	}
	return all, nil
}

// resolveName takes a backend with a port as it is, because it may have been called only in the past.
func resolveName(ctx context.Context, c *api.Client, name, value string) (string, error) {
	switch {
	case name == filter.Node:
		id, err := pastNodeID(ctx, c, value)
		return string(id), err
	case name == filter.Backend && !strings.Contains(value, ":"):
		id, _, err := backendOrName(ctx, c, value)
		return string(id), err
	}
	return value, nil
}

// printNotices says how the manager has read the filters.
func printNotices(stderr io.Writer, notices []api.QueryNotice) {
	for _, n := range notices {
		level := "warning"
		if n.Kind == api.NoticeInterpreted {
			level = "note"
		}
		printf(stderr, "%s: %s\n", level, n.Text)
	}
}
