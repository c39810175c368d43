//go:build drill

package docker

import "testing"

func awaitHealth(t *testing.T, container, want string) {
	t.Helper()
	awaitOutput(t, ".", "docker inspect -f '{{.State.Health.Status}}' "+container, "^"+want+"$")
}

func healthChecks(t *testing.T) {
	dir := scene(t)
	sh(t, dir, `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=api.example.com -keyout key.pem -out cert.pem; chmod a+r *.pem`)
	const keys = `"public_key": "/etc/binnacle/cert.pem", "private_key": "/etc/binnacle/key.pem"`
	write(t, dir, "tls.json", gatewayFile(t, `"port": 8443, "tls": {`+keys+`}, "extra_config": {"router": {"health_path": "/up"}}`))
	write(t, dir, "mtls.json", gatewayFile(t, `"tls": {`+keys+`, "enable_mtls": true, "ca_certs": ["/etc/binnacle/cert.pem"]}`))
	write(t, dir, "off.json", gatewayFile(t, `"extra_config": {"router": {"disable_health": true}}`))
	manager := image(t, "binnacle-manager")
	gateway := image(t, "binnacle-gateway") + " run -c /etc/binnacle/"

	containers := map[string]struct{ args, want string }{
		"manager-port": {"-e BINNACLE_TOKEN_FILE=/lost " + manager + " run --http-addr :8000 --http-prefix /binnacle", "healthy"},
		"manager-tls":  {"-e BINNACLE_TLS=auto " + manager, "healthy"},
		"manager-cert": {manager + " run --tls-cert /etc/binnacle/cert.pem --tls-key /etc/binnacle/key.pem", "healthy"},
		"gateway-tls":  {gateway + "tls.json", "healthy"},
		"gateway-mtls": {gateway + "mtls.json", "healthy"},
		"gateway-off":  {gateway + "off.json -p 8081", "healthy"},
		"gateway-url":  {"--health-start-period 1s -e BINNACLE_HEALTH_URL=:: " + gateway + "off.json", "unhealthy"},
	}
	for name, c := range containers {
		sh(t, dir, `docker run -d --read-only --cap-drop ALL --health-interval 2s -v "$PWD:/etc/binnacle:ro" --name `+name+" "+c.args)
	}
	for name, c := range containers {
		awaitHealth(t, name, c.want)
	}
	for _, name := range []string{"manager-tls", "gateway-mtls", "gateway-url"} {
		sh(t, dir, "docker kill -s STOP "+name)
	}
	for _, name := range []string{"manager-tls", "gateway-mtls", "gateway-url"} {
		awaitHealth(t, name, "unhealthy")
		awaitOutput(t, dir, "docker inspect -f '{{range .State.Health.Log}} {{.ExitCode}}{{end}}' "+name, `^([01] )*1$`)
	}
}
