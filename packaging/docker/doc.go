// Package docker runs the manual's steps for containers with a real Docker. Its only code is
// the tests, which take commands and files from the pages, and which `make test-docker` runs.
// They also build and run Dockerfiles of the kinds that users of KrakenD's official image have.
package docker
