package preview

import (
	"context"
	"encoding/json"
	"slices"
)

// Remember returns what ask learns from an authorizer. A sample keeps that under the key of the
// question, so that its replays ask only new questions.
func Remember[T any](ctx context.Context, key string, ask func() (T, error)) (answer T, err error) {
	switch o := ctx.Value(observerKey{}).(type) {
	case *recording:
		if answer, err = ask(); err != nil {
			o.skip("the authorizer did not answer")
			return answer, err
		}
		text, err := json.Marshal(answer)
		o.update(func(s *sample) string {
			s.Answers, o.bytes = append(s.Answers, [2]string{key, string(text)}), o.bytes+len(text)
			return ""
		})
		return answer, err
	case *replay:
		if i := slices.IndexFunc(o.sample.Answers, func(a [2]string) bool { return a[0] == key }); i >= 0 {
			err = json.Unmarshal([]byte(o.sample.Answers[i][1]), &answer)
			return answer, err
		} else if o.live == nil {
			o.skip("the authorizer would need a live call")
			return answer, errNotSent
		}
		o.live.Reserve()
	}
	return ask()
}
