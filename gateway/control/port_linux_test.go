package control

import (
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"
)

// sharedPort returns two copies of a listening socket.
func sharedPort(t *testing.T) (agent, worker net.Listener) {
	t.Helper()
	agent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f, err := File(agent)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if worker, err = net.FileListener(f); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = errors.Join(agent.Close(), worker.Close()) })
	return agent, worker
}

// greet answers each connection with one byte, until ln is closed.
func greet(ln net.Listener) {
	for {
		c, err := ln.Accept()
		if err != nil {
			return
		}
		_, _ = c.Write([]byte{1}) // The client notices a failure.
		c.Close()
	}
}

// visit returns nil if it is greeted.
func visit(address net.Addr) error {
	c, err := net.Dial("tcp", address.String())
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = io.ReadFull(c, make([]byte, 1))
	return err
}

func TestAClosingPortServesOrRefusesEachClient(t *testing.T) {
	const clients = 8

	agent, worker := sharedPort(t)
	var all sync.WaitGroup
	all.Go(func() { greet(worker) })
	served := make(chan struct{}, clients)
	for range clients {
		all.Go(func() {
			err := visit(agent.Addr())
			served <- struct{}{}
			for err == nil {
				err = visit(agent.Addr())
			}
			if !errors.Is(err, syscall.ECONNREFUSED) {
				t.Errorf("got %v; want a refusal", err)
			}
		})
	}
	for range clients {
		<-served
	}
	ClosePort(agent, false)
	worker.Close()
	all.Wait()
}

func TestAKeptPortGoesOnQueuing(t *testing.T) {
	for name, leave := range map[string]func(agent, kept net.Listener){
		"by the service manager": func(agent, _ net.Listener) { ClosePort(agent, true) },
		"by a worker that outlives its agent": func(agent, kept net.Listener) {
			ClosePort(agent, false)
			ReopenPort(kept)
		},
	} {
		agent, kept := sharedPort(t)
		leave(agent, kept)
		c, err := net.DialTimeout("tcp", kept.Addr().String(), time.Minute)
		if err != nil {
			t.Fatalf("kept %s: %v", name, err)
		}
		c.Close()
	}
}
