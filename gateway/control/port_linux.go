package control

import "golang.org/x/sys/unix"

// holdOff makes a listening socket ignore the first segment of each new connection. Accepted sockets inherit the filter,
// so it must pass everything else. If the kernel has no filters, the port closes without one.
//
// Source: socket(7), SO_ATTACH_FILTER. The filter of a TCP socket reads from the start of the TCP header.
func holdOff(fd int) {
	const (
		flagsOffset      = 13
		flagSYN, flagACK = 0x02, 0x10
		drop, passWhole  = 0, 1<<32 - 1
	)
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: flagsOffset},
		{Code: unix.BPF_ALU | unix.BPF_AND | unix.BPF_K, K: flagSYN | flagACK},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: flagSYN, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: drop},
		{Code: unix.BPF_RET | unix.BPF_K, K: passWhole},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_ = unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &program)
}

// letIn undoes holdOff. It fails only on a socket that has no filter.
func letIn(fd int) { _ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0) }
