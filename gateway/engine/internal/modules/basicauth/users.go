package basicauth

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/binnacle-project/binnacle/gateway/engine/internal/module"
	"github.com/binnacle-project/binnacle/internal/schema/krakendfile"
	"github.com/binnacle-project/binnacle/internal/storage/textfile"
)

// bcryptHash matches a hash with a cost up to 17, the highest of htpasswd. Each further step would
// double the seconds for which a check holds up all others.
var bcryptHash = regexp.MustCompile(`^\$2[abxy]\$(0[4-9]|1[0-7])\$[./A-Za-z0-9]{53}$`)

const wantHash = "want a bcrypt hash with a cost from 4 to 17, as htpasswd -B writes it"

// readUsers returns the hashes of a block by user. Its faults quote none, because a wrong one is
// often the password itself.
func readUsers(env *module.Env, path string, c shape) map[string]string {
	hashes := map[string]string{}
	files, onNode := env.Node()
	if at := path + "/htpasswd_path"; c.Path != "" && !env.Unresolved(c.Path) && env.MayName(at, c.Path) && onNode {
		var badLine int
		if text, err := files.ReadFile(c.Path); err != nil {
			env.Fault(at, "the file cannot be read: %v", err)
		} else if hashes, badLine = parseHtpasswd(text); badLine > 0 {
			env.Fault(at, "line %s of the file is not USER:HASH; "+wantHash, krakendfile.Known(strconv.Itoa(badLine)))
		} else if len(hashes) == 0 {
			env.Advise(at, "the file has no users; add one with htpasswd -B")
		}
	}
	for _, who := range slices.Sorted(maps.Keys(c.Users)) {
		switch hash := strings.TrimSpace(c.Users[who]); {
		case who == "" || strings.Contains(who, ":") || bcryptHash.MatchString(who):
			env.Fault(path+"/users", "a user's name must not be empty, be a hash or have a colon; write each name as a key, with its hash as the value")
		case bcryptHash.MatchString(hash):
			hashes[who] = hash
		case !env.Unresolved(hash) && !strings.HasPrefix(who, "@"): // else it is a comment
			env.Fault(path+"/users/"+krakendfile.EscapePointer(who), wantHash)
		}
	}
	return hashes
}

// parseHtpasswd returns the hashes of a file by user, and the number of its first invalid line or 0.
// As in Apache and nginx, a third field is a comment, and the first line of a user counts.
func parseHtpasswd(text []byte) (hashes map[string]string, badLine int) {
	hashes = map[string]string{}
	for i, line := range strings.Split(string(textfile.Decode(text)), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		who, hash, _ := strings.Cut(line, ":")
		if end := strings.IndexAny(hash, ":#"); end >= 0 {
			hash = hash[:end]
		}
		if hash = strings.TrimSpace(hash); who == "" || !bcryptHash.MatchString(hash) {
			return hashes, i + 1
		}
		hashes[who] = cmp.Or(hashes[who], hash)
	}
	return hashes, 0
}
