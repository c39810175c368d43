package services

import (
	"cmp"
	"strconv"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/report/words"
)

// NameOf returns what people call a group: its members, or else its own name.
func (d Directory) NameOf(g binnacle.Group) string {
	const mostNames = 3

	names := d.Of(g).Strings()
	if len(names) > mostNames {
		names = append(names[:mostNames-1], strconv.Itoa(len(names)-mostNames+1)+" more")
	}
	return cmp.Or(words.And(names), string(g), "unmanaged gateways")
}
