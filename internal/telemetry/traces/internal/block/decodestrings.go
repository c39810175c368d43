package block

import (
	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/binnacle-project/binnacle/internal/storage/fields"
)

// loadCommonStrings reads the strings that many spans use.
func (d *decoder) loadCommonStrings() error {
	for r := &d.cols[colNames]; len(r.Rest) > 0; {
		i := r.Below(d.o.strings)
		s := string(r.Bytes())
		if r.Err != nil {
			return r.Err
		}
		d.b.strs.list[i] = s
		d.b.strs.bytes += len(s)
		d.b.strs.loaded = append(d.b.strs.loaded, i)
	}
	return nil
}

// loadString loads the frame that holds string i, if it is not loaded yet.
func (d *decoder) loadString(i uint32) error {
	n := int(i) / chunkStrings
	if d.chunks[n] {
		return nil
	}
	d.chunks[n] = true
	data, err := d.inflate(numCols + len(d.values) + n)
	if err != nil {
		return err
	}
	d.b.strs.unshare()
	list := d.b.strs.list[n*chunkStrings : min((n+1)*chunkStrings, d.o.strings)]
	r := fields.Reader{Rest: data}
	sizes := make([]uint64, len(list))
	for i := range sizes {
		sizes[i] = r.Uvarint()
	}
	all := string(r.Rest) // backs all of them
	for i, size := range sizes {
		if size > uint64(len(all)) || r.Err != nil {
			return fields.ErrShort
		}
		list[i], all = all[:size], all[size:]
	}
	d.b.strs.bytes += len(r.Rest)
	return nil
}

// findString returns the number of a string. It scans all frames without keeping
// them.
func (d *decoder) findString(s string) (number uint32, ok bool, err error) {
	buf := buffers.Get().(*[]byte)
	defer putBuffer(buf)
	for n := range d.chunks {
		data, err := d.o.frames[numCols+len(d.values)+n].inflate(buf)
		if err != nil {
			return 0, false, err
		}
		sizes := fields.Reader{Rest: data}
		count := min(chunkStrings, d.o.strings-n*chunkStrings)
		at := uint64(0)
		sizes.Skip(count)
		texts := sizes.Rest
		sizes = fields.Reader{Rest: data, Err: sizes.Err}
		for i := range count {
			size := sizes.Uvarint()
			if size > uint64(len(texts))-at || sizes.Err != nil {
				return 0, false, fields.ErrShort
			}
			if size == uint64(len(s)) && string(texts[at:at+size]) == s {
				return uint32(n*chunkStrings + i), true, nil
			}
			at += size
		}
	}
	return 0, false, nil
}

// loadStrings loads all strings that the decoded spans refer to.
func (d *decoder) loadStrings() (err error) {
	b := d.b
	use := func(all ...uint32) {
		for _, i := range all {
			if i != 0 && err == nil {
				err = d.loadString(i)
			}
		}
	}
	for i := range b.attrs {
		a := &b.attrs[i]
		use(a.key)
		if a.typ == typeString || a.typ == typeOther {
			use(uint32(a.n))
		}
	}
	for i := range b.spans {
		use(b.spans[i].name, b.spans[i].state, b.spans[i].message)
	}
	for _, e := range b.events {
		use(e.name)
	}
	for _, l := range b.links {
		use(l.state)
	}
	for _, r := range b.resources {
		use(r.service, r.schema)
	}
	for _, s := range b.scopes {
		use(s.name, s.version, s.schema)
	}
	for i := range b.attrs {
		if a := &b.attrs[i]; a.typ == typeOther && err == nil {
			_, err = consumeValue(pcommon.NewValueEmpty(), []byte(b.strs.list[a.n]), 0)
		}
	}
	return err
}
