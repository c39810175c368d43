package changes

import (
	"github.com/luraproject/lura/v2/encoding"

	"github.com/binnacle-project/binnacle/internal/schema/effective"
)

// This file compares the status and the body of responses.

func (c *comparison) responses() {
	for _, p := range c.pairs {
		isEmpty, wasEmpty := p.Is.EmptyBecause() != "", p.Was.EmptyBecause() != ""
		switch {
		case !p.isServed():
		case isEmpty && !wasEmpty:
			c.explain(p.Is) // That is a fault of the file.
		default:
			if wasEmpty && !isEmpty {
				c.add(p.Is, Changed, "", phrase("repairs the responses of @, which were empty"))
			}
			c.failures(p)
			c.bodies(p)
		}
	}
}

// failures compares what clients get when backends respond with errors.
func (c *comparison) failures(p Pair) {
	was, is := p.Was.Failure(), p.Is.Failure()
	switch {
	case was.HiddenBy == "" && is.HiddenBy != "":
		c.add(p.Is, ErrorHidden, is.HiddenBy, phrase("makes @ respond with 200 when its backends fail, because of %s", is.HiddenBy))
	case was != is:
		c.add(p.Is, Changed, "", phrase("makes @ respond with %s in place of %s when its backends fail", describeFailure(is), describeFailure(was)))
	default:
		for _, call := range p.calls() {
			if call.was.ErrorDetails() != call.is.ErrorDetails() && is.HiddenBy != "" {
				c.add(p.Is, Changed, "", phrase("changes the fields in which @ tells of the errors of backends"))
			}
		}
	}
}

func describeFailure(f effective.Failure) string {
	switch {
	case f.HiddenBy != "":
		return "200 (because of " + f.HiddenBy + ")"
	case f.PassesStatus:
		return "their status"
	}
	return "500"
}

// effectOf says what clients receive with each output_encoding.
var effectOf = map[string]string{
	encoding.JSON:     "clients get a JSON object",
	encoding.STRING:   "clients get only the field content, as plain text",
	encoding.NOOP:     "clients get the backend's status, headers and body, without allow, deny, mapping, target and group",
	"json-collection": "clients get a JSON list in place of an object",
	"xml":             "clients get XML",
	"yaml":            "clients get YAML",
	"negotiate":       "clients get YAML or XML if their Accept header names text/plain or application/xml first",
}

// bodies compares the encodings. Whether a backend sends what is expected of it cannot be judged.
func (c *comparison) bodies(p Pair) {
	was, is := p.Was.Output(), p.Is.Output()
	switch {
	case was == encoding.NOOP && is != was:
		// This is no loss by itself: most clients of a JSON backend need neither, and no file shows which do.
		const text = "decodes the responses of @, so they lose the backend's headers, such as Set-Cookie, " +
			"and a status other than 200 or 201 is an error; whether clients need those was not judged"
		c.add(p.Is, NotJudged, "", phrase(text))
	case is != was:
		// No file shows what clients can read, or which of a backend's fields they get besides.
		c.add(p.Is, NotJudged, "", phrase("changes the output_encoding from %s to %s at @, so %s; whether they can read that was not judged", was, is, effectOf[is]))
	}
	for _, call := range p.calls() {
		before, after := call.was.Encoding(), call.is.Encoding()
		isPassedOn := was == encoding.NOOP || is == encoding.NOOP
		switch why := p.Is.Drops(call.is); {
		case why != "" && p.Was.Drops(call.was) == "":
			c.add(p.Is, BodyLost, "encoding", phrase("drops the responses of a backend of @, because %s", why))
		case before == after, isPassedOn, before == encoding.JSON && after == encoding.SAFE_JSON:
		case after == encoding.STRING:
			c.add(p.Is, NotJudged, "", phrase("reads a backend of @ as string in place of %s, so clients get its body as one text named content; whether they can read that was not judged", before))
		default:
			c.add(p.Is, NotJudged, "", phrase("reads a backend of @ as %s in place of %s, so each call fails unless it sends that, which was not judged", after, before))
		}
	}
}
