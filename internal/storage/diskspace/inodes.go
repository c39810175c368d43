package diskspace

// BytesPerInode is the free space that one free inode stands for. With it, the threshold of each store also
// leaves it a hundred files or so.
const BytesPerInode = 1 << 20

// scarceInodes is the share of free inodes below which they count. Some network file systems report a small
// fixed number, all of it free.
const scarceInodes = 0.2

// A Disk is what a file system says of its space.
type Disk struct {
	// FreeBytes are those that an unprivileged process may still write, and Bytes their sum with those in use.
	FreeBytes, Bytes uint64
	// Inodes is 0 if the file system has no limit on files.
	FreeInodes, Inodes uint64
}

// HasFewInodes reports whether most inodes are in use.
func (d Disk) HasFewInodes() bool { return float64(d.FreeInodes) < scarceInodes*float64(d.Inodes) }

// Free returns the bytes that can still be written. A disk without inodes is full, because no store can go on
// without new files.
func (d Disk) Free() uint64 {
	if d.HasFewInodes() && d.FreeInodes < d.FreeBytes/BytesPerInode {
		return d.FreeInodes * BytesPerInode
	}
	return d.FreeBytes
}

// Usage returns Disk.Free and Disk.Bytes for the disk of dir. It returns errors.ErrUnsupported where the system
// is not asked.
func Usage(dir string) (free, size uint64, err error) {
	d, err := Stat(dir)
	return d.Free(), d.Bytes, err
}
