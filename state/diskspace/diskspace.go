// Package diskspace reports the free space of a disk. Each store refuses writes at its
// own threshold, so that all keep enough room to stop cleanly.
package diskspace
