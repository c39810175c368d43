//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

// TestDistImages unpacks each image and runs its command and its health check as
// its user, with nothing but its layers.
func TestDistImages(t *testing.T) {
	dist := distDir(t)
	for _, name := range []string{"binnacle-manager", "binnacle-gateway"} {
		t.Run(name, func(t *testing.T) {
			archive, root := t.TempDir(), t.TempDir()
			mustRun(t, "sh", "-c", `tar -xf "$0"_*_"$1".docker.tar -C "$2"`, filepath.Join(dist, name), runtime.GOARCH, archive)
			decode := func(file string, v any) {
				data, err := os.ReadFile(filepath.Join(archive, file))
				if err == nil {
					err = json.Unmarshal(data, v)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			var manifest [1]struct {
				Config string
				Layers []string
			}
			decode("manifest.json", &manifest)
			var image struct {
				Config struct {
					User                 string
					Env, Entrypoint, Cmd []string
					Healthcheck          struct{ Test []string }
				}
			}
			decode(manifest[0].Config, &image)
			for _, layer := range manifest[0].Layers {
				mustRun(t, "tar", "-xzf", filepath.Join(archive, layer), "-C", root)
			}
			mustRun(t, "install", "-D", "../packaging/linux/krakend.json", root+"/etc/binnacle/krakend.json")
			mustRun(t, "mkdir", "-p", "-m", "1777", root+"/proc", root+"/dev/shm")

			config := image.Config
			inside := slices.Concat([]string{"--mount-proc=" + root + "/proc", "env", "-i"}, config.Env, []string{"/usr/sbin/chroot", "--userspec=" + config.User, root})
			health := func() error {
				if out, err := exec.Command("unshare", slices.Concat(inside, config.Healthcheck.Test[1:])...).CombinedOutput(); err != nil {
					return fmt.Errorf("%w: %s", err, out)
				}
				return nil
			}
			if health() == nil {
				t.Error("the health check passes before the start")
			}
			startCommand(t, name, "unshare", slices.Concat(inside, config.Entrypoint, config.Cmd)...)
			testkit.WaitFor(t, "the health check passes", health)
		})
	}
}
