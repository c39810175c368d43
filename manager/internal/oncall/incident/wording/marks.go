package wording

import "github.com/binnacle-project/binnacle/api"

// Marked returns the sentence that says what a mark has done to an incident, or "".
func Marked(in *api.Incident) string {
	verb := "is"
	if !in.Until.IsZero() {
		verb = "was"
	}
	switch effect := in.Marked; {
	case effect.Level == "":
		return ""
	case effect.Lowered && !in.Until.IsZero():
		return "That was critical until it was lowered to a warning, because " + effect.Because + "."
	case effect.Lowered:
		return "That was lowered to a warning, because " + effect.Because + "."
	case effect.Level == api.MarkOptional:
		return "That " + verb + " only a warning, because " + effect.Because + "."
	default:
		return "That " + verb + " critical, because " + effect.Because + "."
	}
}
