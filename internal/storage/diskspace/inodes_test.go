package diskspace

import "testing"

func TestInodesBoundTheFreeSpace(t *testing.T) {
	const plenty = 10 << 30
	f := func(freeInodes, inodes, want uint64) {
		t.Helper()
		if got := (Disk{plenty, 2 * plenty, freeInodes, inodes}).Free(); got != want {
			t.Errorf("with %d of %d inodes free: got %d free bytes; want %d", freeInodes, inodes, got, want)
		}
	}
	f(0, 655_360, 0)
	f(100, 655_360, 100*BytesPerInode)
	f(100_000, 655_360, plenty)
	f(0, 0, plenty)       // as on btrfs
	f(1000, 1000, plenty) // as on a shared folder
	f(1<<64-1, 5, plenty) // as on CephFS
}
