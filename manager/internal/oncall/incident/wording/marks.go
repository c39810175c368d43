package wording

import "github.com/binnacle-project/binnacle/api"

// Marked returns the sentence that says what a mark has done to an incident, or "".
func Marked(in *api.Incident) string {
	switch effect := in.Marked; {
	case effect.Level == "":
		return ""
	case effect.Lowered:
		return "Lowered from critical to a warning, because " + effect.Because + "."
	case effect.Level == api.MarkOptional:
		return "Only a warning, because " + effect.Because + "."
	default:
		return "Critical, because " + effect.Because + "."
	}
}
