package jsonedit

// replace returns a text with the value of next that keeps as much of v as it
// can: only the members that differ are written anew.
func (v value) replace(next string) string {
	switch {
	case v.text == next, v.work > maxWork: // checkResult reports the latter
		return v.text
	case !isContainer(v.text) && !isContainer(next) && v.compared(v.text) == v.compared(next):
		return v.text
	case !isContainer(next) || v.text[0] != next[0]:
		return v.format(next)
	}
	c, wanted := v.open(), value{next, v.layout}.open()
	if isObject(next) {
		c.replaceKeys(wanted)
	} else {
		c.replaceElements(wanted.members)
	}
	return c.String()
}

// replaceKeys keeps the order of the keys that stay, and appends the new ones.
func (c *container) replaceKeys(wanted *container) {
	have, want := c.indexByKey(), wanted.indexByKey()
	for i, m := range wanted.members {
		if want[m.key] != i {
			continue
		}
		if at, ok := have[m.key]; ok {
			c.members[at].text = c.child(at).replace(m.text)
		} else {
			c.members = append(c.members, c.newMember(m.key, m.text))
		}
	}
	c.removeKeys(func(key string) bool { _, ok := want[key]; return !ok })
}

// replaceElements keeps the text of elements that stay, wherever they move. A new
// element in the place of one that goes is taken for a change of that one.
func (c *container) replaceElements(wanted []member) {
	byValue := make(map[string][]int, len(c.members))
	for i, m := range c.members {
		v := c.compared(m.text)
		byValue[v] = append(byValue[v], i)
	}
	from, used := make([]int, len(wanted)), make([]bool, len(c.members))
	for i, m := range wanted {
		from[i] = -1
		if v := c.compared(m.text); len(byValue[v]) > 0 {
			from[i], byValue[v] = byValue[v][0], byValue[v][1:]
			used[from[i]] = true
		}
	}
	out, next := make([]member, len(wanted)), 0
	for i, m := range wanted {
		switch {
		case from[i] >= 0:
			out[i], next = c.members[from[i]], from[i]+1
		case next < len(used) && !used[next]:
			out[i] = member{gap: c.members[next].gap, text: c.child(next).replace(m.text)}
			used[next] = true
			next++
		default:
			out[i] = c.newMember("", m.text)
		}
	}
	c.members = out
}
