package script

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func TestProcessSignature(t *testing.T) {
	file, err := exec.Command("go", "list", "-f", "{{.Dir}}/lua.go", "github.com/krakend/krakend-lua/v2/router/gin").Output()
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(strings.TrimSpace(string(file)))
	if err != nil {
		t.Fatal(err)
	}
	if want := "func process(c *gin.Context, cfg *lua.Config) error {"; !strings.Contains(string(source), want) {
		t.Errorf("the module no longer has %q; adapt the declaration in handler.go", want)
	}
}
