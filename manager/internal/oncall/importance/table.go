package importance

import (
	"slices"
	"strings"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/api"
	"github.com/binnacle-project/binnacle/internal/report/words"
	"github.com/binnacle-project/binnacle/manager/internal/observe/backendnames"
)

// Harm at a vital endpoint is critical once it has hit VitalShare of the requests for VitalTime.
const (
	VitalShare = 0.1
	VitalTime  = time.Minute
)

// An Exposure is what some harm has done at one endpoint. It does not depend on any mark. Records hold these values.
type Exposure struct {
	Method string `json:"method,omitempty"`
	// Route is empty for harm that has no endpoint.
	Route string `json:"route,omitempty"`
	// IsSustained says that it has reached VitalShare for VitalTime.
	IsSustained bool `json:"sustained,omitempty"`
	// Lacks is set if the harmed responses only lack the parts of these backends.
	Lacks []binnacle.BackendID `json:"lacks,omitempty"`
}

// A Table has the marks that hold. It is never changed. The zero value has none.
type Table struct {
	byGroup map[binnacle.Group][]pattern
	names   *backendnames.Directory
}

// NewTable returns a table of checked marks. names may be nil.
func NewTable(marks map[binnacle.Group][]Mark, names *backendnames.Directory) Table {
	t := Table{byGroup: make(map[binnacle.Group][]pattern, len(marks)), names: names}
	for g, own := range marks {
		for _, m := range own {
			t.byGroup[g] = append(t.byGroup[g], m.pattern())
		}
		slices.SortFunc(t.byGroup[g], byPrecedence)
	}
	return t
}

// IsEmpty reports whether no group has a mark.
func (t Table) IsEmpty() bool { return len(t.byGroup) == 0 }

// Judge returns the level of some harm, with a clause that names the marks. It is vital if it is sustained at one vital
// endpoint, and optional if all of it is. Otherwise the result is zero.
func (t Table) Judge(g binnacle.Group, harm []Exposure) (effect api.MarkEffect) {
	if len(t.byGroup[g]) == 0 {
		return effect
	}
	var optional []string
	isAllOptional := len(harm) > 0
	for _, x := range harm {
		for _, m := range t.deciding(g, x) {
			switch {
			case m.Level == api.MarkVital && x.IsSustained:
				return api.MarkEffect{Level: api.MarkVital, Because: m.Subject() + " is marked vital"}
			case m.Level != api.MarkOptional:
				isAllOptional = false
			case !slices.Contains(optional, m.Subject()):
				optional = append(optional, m.Subject())
			}
		}
	}
	if !isAllOptional {
		return effect
	}
	return api.MarkEffect{Level: api.MarkOptional, Because: areMarkedOptional(optional)}
}

// IsVital reports whether an endpoint is.
func (t Table) IsVital(g binnacle.Group, method, route string) bool {
	return t.Judge(g, []Exposure{{Method: method, Route: route, IsSustained: true}}).Level == api.MarkVital
}

func areMarkedOptional(subjects []string) string {
	const maxNamed = 3

	if more := len(subjects) - maxNamed; more > 0 {
		subjects = append(subjects[:maxNamed], words.Exact(more)+" more")
	}
	return words.And(subjects) + words.Agree(len(subjects), " is", " are") + " marked optional"
}

// deciding returns the mark for each backend that an endpoint lacks, or else that of the endpoint. The zero mark
// stands for none.
func (t Table) deciding(g binnacle.Group, x Exposure) (marks []Mark) {
	shape := ShapeOf(x.Route)
	lacks := x.Lacks
	if lacks == nil {
		lacks = []binnacle.BackendID{""}
	}
	for _, backend := range lacks {
		var found Mark
		for _, p := range t.byGroup[g] {
			if p.fits(x.Method, shape) && (p.Backend == "" || t.Means(g, p.Backend, backend)) {
				found = p.Mark
				break
			}
		}
		marks = append(marks, found)
	}
	return marks
}

// Means reports whether the backend of a group's mark stands for a host: it is its name, or its address with or without a port.
func (t Table) Means(g binnacle.Group, typed string, id binnacle.BackendID) bool {
	host, _ := id.Split()
	isAddress := strings.EqualFold(typed, string(id)) || strings.EqualFold(typed, host)
	isName := backendnames.Selects(strings.ToLower(typed), strings.ToLower(t.names.Of(g).NameOf(id)))
	return id != "" && (isAddress || isName)
}
