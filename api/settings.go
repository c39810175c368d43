package api

// Settings is the response of GET /v1/settings. It describes the manager that responds.
type Settings struct {
	Name      string `json:"name"`
	Version   string `json:"version"`
	Commit    string `json:"commit"`
	GoVersion string `json:"go_version"`
	// Platform is the operating system and the architecture, such as linux/amd64.
	Platform string `json:"platform"`
	// Flags has the value of each flag, wherever it was set. Values that may be secret are
	// replaced by REDACTED. It is empty for a manager that another program embeds.
	Flags map[string]string `json:"flags,omitempty"`
}
