package main

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
)

// This file has the variant of the gateway's image that stands in for devopsfaith/krakend.

// standIn has no health check, like KrakenD's image, because files choose their ports.
var standIn = image{
	program:    gateway,
	variant:    "-krakend",
	user:       "1000:1000",
	dir:        "/etc/krakend",
	entrypoint: "/entrypoint.sh",
	path:       "/usr/local/bin:/usr/bin:/bin",
	args:       []string{"run", "-c", "/etc/krakend/krakend.json"},
	env:        []string{"STATE_DIRECTORY=/data/gateway"},
	ports:      map[string]struct{}{"8080/tcp": {}, "9090/tcp": {}, "9898/tcp": {}, "9898/udp": {}},
	files:      (*release).standInFiles,
}

const krakendUser = 1000

const entrypoint = `#!/bin/sh
# Runs the program that the first argument names, or else passes all arguments to krakend.
if which -- "$1" >/dev/null 2>&1; then
	exec "$@"
fi
exec krakend "$@"
`

// applets are the commands of BusyBox that Dockerfiles, entry points and probes use.
var applets = strings.Fields(`[ ash awk base64 basename cat chgrp chmod chown cp cut date diff dirname echo env expr false find grep gunzip gzip head
	hostname id kill ln ls mkdir mktemp mv nc netstat nslookup printf ps pwd readlink rm sed seq sh sha256sum sleep sort stat tail tar tee
	test timeout touch tr true uname uniq wc wget which whoami xargs`)

// shellDir has the files of Debian's package busybox-static.
func (r *release) shellDir(arch string) string { return r.binary("linux", arch, "busybox-static") }

// shell returns the path of BusyBox, or "" if it has not been fetched.
func (r *release) shell(arch string) string {
	for _, name := range []string{"bin/busybox", "usr/bin/busybox"} {
		if _, err := os.Stat(filepath.Join(r.shellDir(arch), name)); err == nil {
			return filepath.Join(r.shellDir(arch), name)
		}
	}
	return ""
}

// downloadShell is a script that has apt download and verify the package. It needs no root, and
// leaves the machine's own lists alone. Its arguments are the architecture and the folder.
const downloadShell = `tmp=$(mktemp -d); trap 'rm -rf "$tmp"' EXIT; cd "$tmp"; mkdir partial
apt="apt-get -qq -o Dir::State::Lists=$tmp -o Dir::State::Status=/dev/null -o Dir::Cache=$tmp -o APT::Architecture=$1 -o APT::Architectures=$1"
$apt update; $apt download busybox-static
mkdir -p "$2"; dpkg-deb -x ./*.deb "$2"; dpkg-deb -f ./*.deb >"$2/control"`

// fetchShell downloads BusyBox for an architecture, unless an earlier run has.
func (r *release) fetchShell(arch string) error {
	if r.shell(arch) != "" {
		return nil
	}
	if _, err := r.command(nil, "sh", "-ec", downloadShell, "sh", arch, r.shellDir(arch)); err != nil {
		// Apt has printed its reason, and err would only repeat the script.
		return fmt.Errorf("apt could not fetch busybox-static for %s: build on Debian, or name Debian's sources in APT_CONFIG", arch)
	}
	return nil
}

// standInArchs returns the architectures that have a shell. A machine without apt still builds the other images.
func (r *release) standInArchs() (archs []string) {
	for _, arch := range r.archs {
		if err := r.fetchShell(arch); err != nil {
			log.Printf("An image for KrakenD is left out, because %v.", err)
			continue
		}
		archs = append(archs, arch)
	}
	return archs
}

func (r *release) standInFiles(arch string) *tree {
	t := newTree()
	t.add("bin/busybox", 0o755, t.read(r.shell(arch)))
	t.add("usr/share/doc/busybox/copyright", 0o644, t.read(r.shellDir(arch), "usr/share/doc/busybox-static/copyright"))
	t.add("usr/share/doc/busybox/control", 0o644, t.read(r.shellDir(arch), "control")) // names the version of its source
	for _, applet := range applets {
		t.link("bin/"+applet, "busybox")
	}
	t.link("usr/bin/env", "../../bin/busybox")
	t.link("usr/bin/krakend", "../local/bin/"+gateway.name)
	t.add("entrypoint.sh", 0o755, []byte(entrypoint))
	t.add("etc/passwd", 0o644, []byte("root:x:0:0::/:/bin/sh\nkrakend:x:1000:1000::/etc/krakend:/bin/sh\n"))
	t.add("etc/group", 0o644, []byte("root:x:0:\nkrakend:x:1000:\nnogroup:x:65533:\n"))
	t.files["data/"] = file{mode: 0o700, owner: krakendUser}
	t.files["etc/krakend/"] = file{mode: 0o755, owner: krakendUser}
	t.files["etc/krakend/krakend.json"] = file{mode: 0o644, owner: krakendUser, data: []byte(`{"version": 3}` + "\n")}
	return t
}
