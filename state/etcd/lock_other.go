//go:build !linux && !darwin

package etcd

import "os"

// tryLock is left to etcd's own lock of its log.
func tryLock(*os.File) error { return nil }

func unlock(*os.File) error { return nil }
