package adopt

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/gateway/engine/configfile"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
)

// healthOf returns the address at which the service answers while it works. It must be
// right, because the agent restarts a program that does not answer there.
func healthOf(u unit, c command) (string, error) {
	environ, err := u.environment()
	if err != nil {
		return "", err
	}
	// A file that root wrote to FC_OUT could keep the service's user from starting.
	s, err := configfile.Read(c.config, slices.Concat(os.Environ(), environ, c.prefix, []string{"FC_OUT="}))
	if err != nil {
		return "", err
	}
	f := krakendfile.ReadService(s)
	// KrakenD judges the file, so other faults, such as its version, do not matter here.
	if i := slices.IndexFunc(f.Faults, func(x api.Fault) bool { return x.Path == "" || x.Path == "/port" }); i >= 0 {
		return "", &krakendfile.Error{Faults: f.Faults[i : i+1]}
	}
	host, port := "127.0.0.1", cmp.Or(c.port, strconv.Itoa(f.Config.Port))
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return "", fmt.Errorf("%q is not a port number", port)
	}
	if ip := net.ParseIP(f.Config.Address); ip != nil && !ip.IsUnspecified() {
		host = ip.String()
	}
	addr := net.JoinHostPort(host, port)
	router, _ := f.Config.ExtraConfig["router"].(map[string]any)
	// A certificate rarely names the local address, so a TLS port is only dialed.
	if tls := f.Config.TLS; tls != nil && !tls.IsDisabled || router["disable_health"] == true {
		return "tcp://" + addr, nil
	}
	page, _ := router["health_path"].(string)
	return "http://" + addr + "/" + strings.TrimPrefix(cmp.Or(page, "/__health"), "/"), nil
}
