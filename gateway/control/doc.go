// Package control is the protocol between a node's agent and worker, and between the
// agent and the status command. It sends JSON in length-prefixed frames over a unix
// socket of mode 0600. Frames can carry file descriptors, to hand listening sockets
// to another process. Packages gateway/agent and gateway/worker implement the calls.
package control
