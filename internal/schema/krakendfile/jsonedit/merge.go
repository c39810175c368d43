package jsonedit

// Merge applies a JSON Merge Patch to doc.
//
// Source: RFC 7396, section 2.
func Merge(doc, patch []byte) ([]byte, error) {
	v, err := root(doc)
	if err != nil {
		return nil, err
	}
	p, err := root(patch)
	if err != nil {
		return nil, err
	}
	text := v.merge(p.text)
	if err := v.checkResult(text); err != nil {
		return nil, err
	}
	return withRoot(doc, text), nil
}

func (v value) merge(patch string) string {
	if !isObject(patch) {
		return v.replace(patch)
	}
	if !isObject(v.text) {
		v.text = "{}"
	}
	c, p := v.open(), value{patch, v.layout}.open()
	have, want := c.indexByKey(), p.indexByKey()
	for i, m := range p.members {
		if want[m.key] != i || m.text == "null" {
			continue
		}
		at, ok := have[m.key]
		if !ok {
			at, c.members = len(c.members), append(c.members, c.newMember(m.key, "null"))
		}
		c.members[at].text = c.child(at).merge(m.text)
	}
	c.removeKeys(func(key string) bool { i, ok := want[key]; return ok && p.members[i].text == "null" })
	return c.String()
}
