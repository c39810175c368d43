package script

import (
	"time"
	_ "unsafe" // for go:linkname

	"github.com/gin-gonic/gin"
	krakendlua "github.com/krakend/krakend-lua/v2"
)

// process runs the script of a router block. The module exports it only inside handlers
// that open the sources by name, which would go around allow.files.
// TestProcessSignature guards the declaration, which the linker does not check.
//
//go:linkname process github.com/krakend/krakend-lua/v2/router/gin.process
func process(c *gin.Context, cfg *krakendlua.Config) error

// Run runs the script of a router block on the request of c, for at most timeout.
func (l Limits) Run(c *gin.Context, conf *krakendlua.Config, timeout time.Duration) error {
	defer l.Enter(c, timeout)()
	defer Leave(c)
	return process(c, conf)
}
