package masking

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/binnacle-project/binnacle/internal/auth/redact"
	"github.com/binnacle-project/binnacle/otlp/wire"
)

// Variant is the attribute that tells masked series apart, and LabelVariant its label. Its value is a keyed digest of
// the values that were masked.
const Variant, LabelVariant = "masked.variant", "masked_variant"

const (
	// variantBytes make a collision unlikely among the thousands of series that can share all other labels.
	variantBytes = 5
	// The memory of masked attributes begins anew at maxKnownBytes.
	maxKnownBytes = 4 << 20
)

// stageMetric has the url_patterns of a node. One of version 0.10 has not masked the keys in their paths.
const stageMetric = "binnacle.gateway.stage.duration"

// A series is masked in two steps: by each value alone, and then by the keys that only its other labels show
// (generated.go). Version 0.10 has taken only the first. So the second begins with its result, variant included, and
// gives a stored series the same labels as its next points.

// Series masks the attributes of metrics. It is safe for concurrent use.
type Series struct {
	key []byte

	mu sync.Mutex // guards what follows
	// known has the result for attributes that have needed a closer look. Each export repeats them.
	known      map[string]wire.PointAttrs
	knownBytes int
}

// NewSeries returns a Series whose variants are digests under key. A series goes on only for as long as all managers
// that get its points have the same key.
func NewSeries(key []byte) *Series { return &Series{key: key} }

// Metrics masks arriving metrics.
func (s *Series) Metrics(md *wire.Metrics) {
	var p pass
	for i := range md.Resources {
		res := &md.Resources[i]
		p.resource(res.Attrs)
		for _, m := range res.Metrics {
			if masksItself(m.Scope) && m.Name != stageMetric {
				continue
			}
			for j := range m.Points {
				if s.point(&p, &m.Points[j]) {
					res.Edited = true
				}
			}
		}
	}
}

// point reports whether it has changed dp.
func (s *Series) point(p *pass, dp *wire.Point) (hasChanged bool) {
	for i := range dp.Exemplars {
		if p.wireAttrs(&dp.Exemplars[i].Attrs, false) {
			hasChanged = true
		}
	}
	if !mayHaveSecrets(dp.Key) && !redact.HasLongWord([]byte(dp.Key)) {
		return hasChanged
	}
	masked := s.attrs(dp.Key)
	if masked == nil {
		return hasChanged
	}
	dp.Key = masked
	return true
}

// hints are short parts of what the rules find in a label: a query, a user, a JWT, an issued key, and the name of
// a header.
var hints = []hint{{"?", 0}, {"@", 0}, {"=", 0}, {"yJ", 1}, {"k_", 1}, {"header", 3}}

// A hint is searched by its rarest byte, which is at the index rare. Each point is, and most have a dozen of the first.
type hint struct {
	text string
	rare int
}

func (h hint) isIn(text []byte) bool {
	for at := h.rare; at < len(text); at++ {
		distance := bytes.IndexByte(text[at:], h.text[h.rare])
		if distance < 0 {
			break
		}
		at += distance
		if rest := text[at-h.rare:]; len(rest) >= len(h.text) && string(rest[:len(h.text)]) == h.text {
			return true
		}
	}
	return false
}

// mayHaveSecrets spares most points the reading of their attributes.
func mayHaveSecrets(attrs wire.PointAttrs) bool {
	return slices.ContainsFunc(hints, func(h hint) bool { return h.isIn(attrs) })
}

// isSuspect is mayHaveSecrets for one attribute or label. Both must be masked alike, or a stored series would not go on.
func isSuspect(name, value string) bool {
	return mayHaveSecrets([]byte(value)) || strings.Contains(name, "header")
}

// attrs returns the masked attributes of a point, or nil if they need no masking. The result is shared.
func (s *Series) attrs(sent wire.PointAttrs) wire.PointAttrs {
	s.mu.Lock()
	defer s.mu.Unlock()
	masked, isKnown := s.known[string(sent)]
	if isKnown {
		return masked
	}
	masked = s.withoutGenerated(s.byValues(sent))
	if bytes.Equal(masked, sent) {
		masked = nil
	}
	if s.known == nil || s.knownBytes > maxKnownBytes {
		s.known = map[string]wire.PointAttrs{}
		s.knownBytes = 0
	}
	s.known[string(sent)] = masked
	s.knownBytes += len(sent) + len(masked)
	return masked
}

// byValues takes the first step.
func (s *Series) byValues(sent wire.PointAttrs) wire.PointAttrs {
	var p pass
	return s.edited(sent, "", func(a wire.Attr) (wire.Value, bool) {
		if !isSuspect(a.Key, a.Value.View()) {
			return wire.Value{}, false
		}
		return p.wireValue(a, false)
	})
}

// edited returns attributes with some values masked, and with their variant. former is the one that they have, or "".
func (s *Series) edited(attrs wire.PointAttrs, former string, mask func(wire.Attr) (wire.Value, bool)) wire.PointAttrs {
	var secrets []string
	attrs.Replace(func(a wire.Attr) (wire.Value, bool) {
		v, hasChanged := mask(a)
		if hasChanged {
			secrets = append(secrets, a.Value.View())
		}
		return v, hasChanged
	})
	if secrets == nil {
		return attrs
	}
	variant := wire.StrValue(s.variantOf(secrets, former))
	if former == "" {
		return slices.Clip(attrs.With(wire.Attr{Key: Variant, Value: variant}))
	}
	attrs.Replace(func(a wire.Attr) (wire.Value, bool) { return variant, a.Key == Variant })
	return slices.Clip(attrs)
}

// Labels returns the labels that a stored series would have if its points arrived now. s may be nil, and then masks
// nothing.
func (s *Series) Labels(stored labels.Labels) labels.Labels {
	if s == nil {
		return stored
	}
	masked := s.ByValues(stored)
	of := callKindOf(masked.Get)
	return s.editedLabels(masked, masked.Get(LabelVariant), func(name, value string) string { return generated(name, value, of) })
}

// ByValues is the first step of Labels.
func (s *Series) ByValues(stored labels.Labels) labels.Labels {
	if s == nil {
		return stored
	}
	return s.editedLabels(stored, "", Label)
}

// editedLabels is edited for labels.
func (s *Series) editedLabels(stored labels.Labels, former string, mask func(name, value string) string) labels.Labels {
	var secrets []string
	var b *labels.Builder
	stored.Range(func(l labels.Label) {
		masked := mask(l.Name, l.Value)
		if masked == l.Value {
			return
		}
		if b == nil {
			b = labels.NewBuilder(stored)
		}
		b.Set(l.Name, masked)
		secrets = append(secrets, l.Value)
	})
	if b == nil {
		return stored
	}
	return b.Set(LabelVariant, s.variantOf(secrets, former)).Labels()
}

// Label masks the value of one label by that value alone.
func Label(name, value string) string {
	if !isSuspect(name, value) {
		return value
	}
	return redact.PlaceOf(name).Mask(value)
}

// variantOf depends neither on the names of the attributes nor on their order, since labels have others.
func (s *Series) variantOf(secrets []string, former string) string {
	if former != "" {
		secrets = append(secrets, former)
	}
	slices.Sort(secrets)
	mac := hmac.New(sha256.New, s.key)
	for _, secret := range slices.Compact(secrets) {
		mac.Write(append([]byte(secret), 0))
	}
	return hex.EncodeToString(mac.Sum(nil)[:variantBytes])
}
