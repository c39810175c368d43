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
	// The module makes its gin.Context the context of the script's HTTP calls, and net/http reads that
	// after the script has ended. So the script gets a copy, which gin neither changes nor reuses.
	outer := c.Request.Context()
	own := c.Copy()
	own.Writer = c.Writer
	defer l.enter(own, timeout)()
	defer func() {
		c.Params = own.Params
		c.Request = own.Request.WithContext(outer)
	}()
	return process(own, conf)
}
