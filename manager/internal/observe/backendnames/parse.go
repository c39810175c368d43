package backendnames

import (
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

// This file checks what people type. Names and hosts are single words, so they are no markup in any message.

// maxHosts lets the hosts of a name fit into one value of the control state.
const maxHosts = 50

// The patterns leave the lengths out, because each counted repetition of a class takes a table of 20 KB.
var (
	nameForm = regexp.MustCompile(`^[\pL\pN][\pL\pN_.+-]*$`)
	// hostForm also takes a service of Traefik, such as orders@docker.
	hostForm = regexp.MustCompile(`^[\pL\pN_][\pL\pN_.@-]*$`)
)

// The lengths are in characters.
const maxNameLength, maxHostLength = 63, 253

func isValidName(text string) bool {
	return utf8.RuneCountInString(text) <= maxNameLength && nameForm.MatchString(text)
}

func isValidHost(text string) bool {
	return utf8.RuneCountInString(text) <= maxHostLength && hostForm.MatchString(text)
}

func checkName(name string) error {
	if !isValidName(name) {
		return httpkit.Fail(http.StatusBadRequest, "name %.80q: want up to 63 letters, digits and _.+-, beginning with a letter or a digit, such as payments", name)
	}
	return nil
}

// parseHosts returns the hosts in order, each once.
func parseHosts(typed []string) (hosts []binnacle.BackendID, _ error) {
	if len(typed) == 0 || len(typed) > maxHosts {
		return nil, httpkit.Fail(http.StatusBadRequest, "hosts: want 1 to %d, such as 10.0.3.7:8080", maxHosts)
	}
	for i, text := range typed {
		host, ok := parseHost(strings.TrimSpace(text))
		if !ok { // A URL can have a password, so the error does not quote it.
			return nil, httpkit.Fail(http.StatusBadRequest, "hosts: number %d is not HOST or HOST:PORT, as `binnacle backends` lists them", i+1)
		}
		hosts = append(hosts, host)
	}
	slices.Sort(hosts)
	return slices.Compact(hosts), nil
}

// parseHost also takes a URL, as a gateway's configuration has it.
func parseHost(text string) (_ binnacle.BackendID, ok bool) {
	var port uint64
	if scheme, rest, isURL := strings.Cut(text, "://"); isURL {
		port = map[string]uint64{"http": 80, "https": 443}[scheme]
		text, _, _ = strings.Cut(rest, "/")
		if strings.Contains(text, "@") {
			return "", false
		}
	}
	if host, digits, err := net.SplitHostPort(text); err == nil {
		text = host
		port, err = strconv.ParseUint(digits, 10, 16)
		if err != nil || port == 0 {
			return "", false
		}
	}
	text = strings.TrimSuffix(strings.TrimPrefix(text, "["), "]")
	ip, err := netip.ParseAddr(text)
	isIP := err == nil && ip.Zone() == ""
	return binnacle.MakeBackendID(text, int(port)), isIP || isValidHost(text)
}
