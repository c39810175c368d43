//go:build !unix

package filelock

import "os"

// Other systems run neither a manager nor a gateway.

func lock(*os.File) error { return nil }

func unlock(*os.File) error { return nil }
