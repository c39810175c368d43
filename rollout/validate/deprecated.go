package validate

import "github.com/binnacle-project/binnacle/internal/schema/krakendfile"

// StageParse is the stage of a fault in the syntax or the types.
//
// Deprecated: use [krakendfile.StageParse].
const StageParse = krakendfile.StageParse

// StageBuild is the stage of a fault that only a build finds.
//
// Deprecated: use [krakendfile.StageBuild].
const StageBuild = krakendfile.StageBuild

// EscapePointer escapes a key for use in a JSON pointer (RFC 6901).
//
// Deprecated: use [krakendfile.EscapePointer].
func EscapePointer(key string) string { return krakendfile.EscapePointer(key) }
