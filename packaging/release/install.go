package main

import (
	"bytes"
	"fmt"
	"io"
)

// program is a command, and the package of the same name.
type program struct {
	name, description string
	// config is the file in /etc/binnacle. Only services have one.
	config string
	// needs are the programs that must be installed in the same version.
	needs []string
}

var (
	cli = program{
		name:        "binnacle",
		description: "Command line for Binnacle clusters\nIt shows the fleet, pushes configurations and controls rollouts.",
	}
	gateway = program{
		name: "binnacle-gateway", config: "krakend.json",
		description: "KrakenD-compatible API gateway\nIt runs alone or as a node of a Binnacle cluster.",
	}
	// The manager checks configurations by running the gateway.
	manager = program{
		name: "binnacle-manager", config: "manager.yaml", needs: []string{gateway.name, cli.name},
		description: "Cluster manager for API gateways\nIt enrolls gateways, rolls out their configuration and stores their telemetry.",
	}
	programs = []program{cli, gateway, manager}
)

var completionPaths = map[string]string{
	"bash": "share/bash-completion/completions/%s",
	"fish": "share/fish/vendor_completions.d/%s.fish",
	"zsh":  "share/zsh/site-functions/_%s",
}

// install adds the files of p to t, relative to prefix, which is /usr or /usr/local.
func (r *release) install(t *tree, p program, arch, prefix string) {
	t.add("bin/"+p.name, 0o755, t.read(r.binary("linux", arch, p.name)))
	for _, page := range t.list(r.work, p.name, "man") {
		t.add("share/man/man1/"+page.Name()+".gz", 0o644, gzipped(t.read(r.work, p.name, "man", page.Name())))
	}
	for shell, pattern := range completionPaths {
		t.add(fmt.Sprintf(pattern, p.name), 0o644, t.read(r.work, p.name, shell))
	}
	r.installDocs(t, "share/doc/"+p.name)
	if p.config == "" {
		return
	}
	for from, to := range map[string]string{
		p.name + ".service":  "lib/systemd/system/" + p.name + ".service",
		p.name + ".sysusers": "lib/sysusers.d/" + p.name + ".conf",
		p.name + ".tmpfiles": "lib/tmpfiles.d/" + p.name + ".conf",
		p.config:             "share/binnacle/" + p.config,
	} {
		t.add(to, 0o644, bytes.ReplaceAll(t.read(r.source, "packaging/linux", from), []byte("/usr/"), []byte(prefix+"/")))
	}
}

func (r *release) installDocs(t *tree, dir string) {
	t.add(dir+"/copyright", 0o644, t.read(r.source, "LICENSE"))
	t.add(dir+"/changelog.gz", 0o644, gzipped(t.read(r.source, "CHANGELOG.md")))
	t.add(dir+"/"+licensesFile+".gz", 0o644, gzipped(t.read(r.work, licensesFile)))
}

// writeArchives writes all programs into one archive, laid out for /usr/local.
func (r *release) writeArchives() error {
	for _, arch := range r.archs {
		t := newTree()
		for _, p := range programs {
			r.install(t, p, arch, "/usr/local")
		}
		name := fmt.Sprintf("binnacle_%s_linux_%s", r.version, arch)
		if err := r.create(name+".tar.gz", func(w io.Writer) error { return t.writeTarGz(w, name+"/", r.time) }); err != nil {
			return err
		}
	}
	return nil
}
