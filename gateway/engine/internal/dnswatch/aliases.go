package dnswatch

import (
	"fmt"
	"net/netip"
	"strings"
)

// AliasesEnv is the environment variable that has a machine's Aliases.
const AliasesEnv = "BINNACLE_HOST_ALIASES"

// Aliases are fixed addresses by lower-case host name. They do what /etc/hosts does, without root.
type Aliases map[string]netip.Addr

// ParseAliases reads a list such as "orders=127.0.0.1,search=::1", which may be empty.
func ParseAliases(text string) (Aliases, error) {
	aliases := Aliases{}
	for pair := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		name, address, _ := strings.Cut(pair, "=")
		ip, err := netip.ParseAddr(address)
		if err != nil || name == "" || strings.ContainsAny(name, ":/") {
			return nil, fmt.Errorf("%s has %q: want NAME=IP without ports, such as orders=127.0.0.1", AliasesEnv, pair)
		}
		aliases[strings.ToLower(name)] = ip
	}
	return aliases, nil
}
