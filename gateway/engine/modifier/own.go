package modifier

import (
	"encoding/json"
	"net/http"
	"sync"

	_ "github.com/google/martian/v3/body"
	_ "github.com/google/martian/v3/cookie"
	_ "github.com/google/martian/v3/fifo"
	_ "github.com/google/martian/v3/header"
	_ "github.com/google/martian/v3/martianurl"
	"github.com/google/martian/v3/parse"
	_ "github.com/google/martian/v3/port"
	_ "github.com/google/martian/v3/priority"
	_ "github.com/google/martian/v3/querystring"
	_ "github.com/google/martian/v3/stash"
	_ "github.com/google/martian/v3/status"
	"github.com/google/uuid"
)

// register puts our own in the place of two modifiers that need martian's
// proxy around them.
var register = sync.OnceFunc(func() {
	parse.Register("static.Modifier", staticFromJSON)
	parse.Register("header.Id", idFromJSON)
})

// id gives requests without one an identifier.
type id struct{ header string }

func idFromJSON(b []byte) (*parse.Result, error) {
	var i struct {
		Header string               `json:"header"`
		Scope  []parse.ModifierType `json:"scope"`
	}
	if err := json.Unmarshal(b, &i); err != nil {
		return nil, err
	}
	if i.Header == "" {
		i.Header = "X-Krakend-Id"
	}
	return parse.NewResult(&id{i.Header}, i.Scope)
}

// ModifyRequest sets the header.
func (i *id) ModifyRequest(req *http.Request) error {
	if req.Header.Get(i.header) == "" {
		req.Header.Set(i.header, uuid.NewString())
	}
	return nil
}
