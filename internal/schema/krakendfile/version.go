package krakendfile

import "github.com/luraproject/lura/v2/config"

// Supervise ends the faults of a file that only its user's own KrakenD can run.
const Supervise Known = "keep your KrakenD and join it with `binnacle-gateway supervise`"

// versionOfKrakenD3 is the format version of KrakenD 3. It has the layout of version 3.
const versionOfKrakenD3 = 4

// checkVersion judges the format version. It then sets the one that Lura expects, so
// that the other faults of the file are found too.
func (f *File) checkVersion() {
	switch v := f.Config.Version; {
	case v == config.ConfigVersion, v == versionOfKrakenD3, f.faulty("/version"):
	case v == 1 || v == 2:
		f.Fault(StageInit, "/version", `want "version": 3, found %d; convert the file with KrakenD's migration tool, since keys were renamed, or %s`, v, Supervise)
	default:
		f.Fault(StageInit, "/version", `want "version": 3, found %d`, v)
	}
	f.Config.Version = config.ConfigVersion
}

// renamedKeys maps keys of version 2 to their successors. They linger in files whose
// version number was raised by hand.
var renamedKeys = map[string]string{
	"whitelist": "allow", "blacklist": "deny",
	"headers_to_pass": "input_headers", "querystring_params": "input_query_strings",
}
