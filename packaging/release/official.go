package main

// This file has the variant of the gateway's image that stands in for krakend, the official image.

// officialStandIn builds as root, so that a Dockerfile can create and change files. The program
// itself leaves root, because many Dockerfiles replace the entry point.
var officialStandIn = image{
	program:    gateway,
	variant:    "-krakend-official",
	user:       "0:0",
	dir:        "/etc/krakend",
	entrypoint: "docker-entrypoint.sh",
	path:       "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
	args:       []string{"krakend", "run", "-c", "krakend.json"},
	env:        []string{"STATE_DIRECTORY=/data/gateway", "BINNACLE_RUN_AS=1000:65533", "BINNACLE_DEFAULT_DRAIN_DELAY=0s"},
	ports:      map[string]struct{}{"8080/tcp": {}, "8090/tcp": {}, "9898/tcp": {}, "9898/udp": {}},
	files:      (*release).officialFiles,
}

func (r *release) officialFiles(arch string) *tree {
	t := r.standInFiles(arch)
	delete(t.files, "entrypoint.sh")
	t.add("usr/local/bin/docker-entrypoint.sh", 0o755, []byte(entrypoint))
	// As in Alpine, the group of the user krakend is nogroup.
	t.add("etc/passwd", 0o644, []byte("root:x:0:0::/root:/bin/sh\nkrakend:x:1000:65533::/etc/krakend:/bin/sh\nnobody:x:65534:65534::/:/bin/false\n"))
	t.add("etc/group", 0o644, []byte("root:x:0:\nkrakend:x:1000:\nnogroup:x:65533:\nnobody:x:65534:\n"))
	// Dockerfiles expect the usual folders of a distribution.
	for _, dir := range []string{"home/", "mnt/", "opt/", "root/", "run/", "srv/", "var/lib/", "var/log/"} {
		t.add(dir, 0o755, nil)
	}
	return t
}
