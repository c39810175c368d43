//go:build !linux && !darwin

package diskspace

import "errors"

// Stat returns errors.ErrUnsupported, because this system is not asked.
func Stat(string) (Disk, error) { return Disk{}, errors.ErrUnsupported }
