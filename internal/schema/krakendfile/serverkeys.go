package krakendfile

import "github.com/luraproject/lura/v2/config"

// ChangedServerKeys returns the sorted keys of the HTTP server that a revision can set, and in which two files differ.
// A running server cannot change them.
func ChangedServerKeys(was, is *config.ServiceConfig) (keys []string) {
	for _, k := range []struct {
		name string
		same bool
	}{
		{"idle_timeout", was.IdleTimeout == is.IdleTimeout},
		{"max_header_bytes", was.MaxHeaderBytes == is.MaxHeaderBytes},
		{"max_shutdown_wait_time", was.MaxShutdownDuration == is.MaxShutdownDuration},
		{"read_header_timeout", was.ReadHeaderTimeout == is.ReadHeaderTimeout},
		{"read_timeout", was.ReadTimeout == is.ReadTimeout},
		{"use_h2c", was.UseH2C == is.UseH2C},
		{"write_timeout", was.WriteTimeout == is.WriteTimeout},
	} {
		if !k.same {
			keys = append(keys, k.name)
		}
	}
	return keys
}
