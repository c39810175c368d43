package operatorapi

import (
	"net/http"
	"runtime"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/buildinfo"
	"github.com/binnacle-project/binnacle/manager/httpkit"
)

func (a *API) handleSettings(w http.ResponseWriter, _ *http.Request) error {
	return httpkit.WriteJSON(w, api.Settings{
		Name: a.Name, Version: binnacle.Version, Commit: buildinfo.Commit(),
		GoVersion: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH, Flags: a.Flags,
	})
}
