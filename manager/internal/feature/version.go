package feature

import (
	"context"

	"github.com/binnacle-project/binnacle/internal/schema/openapi/spec"
)

// ifMatch is the parameter of a route that is Versioned.
var ifMatch = spec.Header("If-Match", "The `version` of what you have read, or `none` if it did not exist. The call is refused if that has changed.")

// SecretField is the name under which Changed notes that a secret was replaced.
const SecretField = "secret"

// A Versions keeps one call from undoing another.
type Versions interface {
	// Claim is as the function of that name.
	Claim(object string, version func() string) error
}

// Claim must precede the change of a stored object, such as "receiver on-call". It waits for other calls that change
// the object, and keeps further ones waiting until this call has ended. It then fails with status 412, and says who
// has changed what, unless the call has no If-Match or that names the present version.
//
// version returns "" while the object does not exist. A call claims one object, after it has read its body.
func Claim(ctx context.Context, object string, version func() string) error {
	if versions := CallOf(ctx).Versions; versions != nil {
		return versions.Claim(object, version)
	}
	return nil
}
