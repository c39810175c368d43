package endpoints

import (
	"strings"
	"testing"
)

func TestRebase(t *testing.T) {
	short := strings.NewReplacer("'", `"`, "<", `{"endpoints": [`, ">", "]}", "(", `{"endpoint": `, ")", "}")
	f := func(config, before, after, want string) {
		t.Helper()
		got, err := Rebase([]byte(short.Replace(config)), []byte(short.Replace(before)), []byte(short.Replace(after)))
		if err != nil {
			got = []byte(err.Error())
		} else {
			want = short.Replace(want)
		}
		if string(got) != want {
			t.Errorf("Rebase(%s, %s, %s): got %s; want %s", config, before, after, got, want)
		}
	}
	f(`{'a':  1.0, 'b': 5}`, `{'a': 1, 'b': 2}`, `{'a': 1, 'b': 2, 'c': 3}`, `{'a':  1.0, 'b': 5, 'c': 3}`)
	f(`{'a': 1, 'b': 5}`, `{'a': 1, 'b': 2}`, `{'b': 2}`, `{'b': 5}`)
	f(`{'b':5,  'a':2}`, `{'a': 1}`, `{'a': 2}`, `{'b':5,  'a':2}`)
	f(`{'x': {'a': 1}}`, `{}`, `{'x': {'b': 2}}`, `{'x': {'a': 1, 'b': 2}}`)
	f(`{'x': [{'a': 5, 'b': 1}]}`, `{'x': [{'a': 1, 'b': 1}]}`, `{'x': [{'a': 1, 'b': 2}]}`, `{'x': [{'a': 5, 'b': 2}]}`)
	f(`<('/a'), ('/z')>`, `<('/a'), ('/bad')>`, `<('/a'), ('/bad'), ('/b')>`, `<('/a'), ('/z'), ('/b')>`)
	f(`<('/z'), ('/a', 't': 1)>`, `<('/a', 't': 1)>`, `<('/a', 't': 2)>`, `<('/z'), ('/a', 't': 2)>`)
	f(`<('/a'), ('/b'), ('/z')>`, `<('/a'), ('/b')>`, `<('/b')>`, `<('/b'), ('/z')>`)

	f(`{'a': 3}`, `{'a': 1}`, `{'a': 2}`, `both have changed "a"`)
	f(`{'a': 3}`, `{'a': 1}`, `{}`, `both have changed "a"`)
	f(`{'a': [1, 3]}`, `{'a': [1]}`, `{'a': [1, 2]}`, `both have changed "a"`)
	f(`<('/z')>`, `<('/a', 't': 1)>`, `<('/a', 't': 2)>`, `both have changed "endpoints > GET /a"`)
}

func FuzzRebase(f *testing.F) {
	f.Add(`{"a": 1, "endpoints": [{"endpoint": "/z"}]}`, `{"a": 1, "endpoints": []}`, `{"endpoints": [{"endpoint": "/a"}], "b": {}}`)
	f.Fuzz(func(t *testing.T, config, before, after string) {
		merged, err := Rebase([]byte(config), []byte(before), []byte(after))
		if err != nil {
			return
		}
		// A push is known to have a draft by this.
		again, err := Rebase(merged, []byte(before), []byte(after))
		if err != nil || string(again) != string(merged) {
			t.Errorf("got %s, %v the second time; want %s", again, err, merged)
		}
	})
}
