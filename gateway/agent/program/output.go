package program

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/binnacle-project/binnacle/gateway/control"
)

// output keeps the last lines that a program writes. A separate process does the
// copying, because the program must not die of a closed pipe when the agent ends.
type output struct {
	in    *os.File // for the program; ours is closed once it runs
	file  string   // has the last words in the end
	ended chan struct{}
}

// outputTimeout bounds the wait for output after the program has ended. Its children
// may hold the pipe open.
const outputTimeout = 2 * time.Second

func (pr *Program) outputFile(instance string) string {
	return filepath.Join(pr.host.Dir, "program-"+instance+".out")
}

func (pr *Program) startOutput(instance string) (*output, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("capture the program's output: %w", err)
	}
	defer r.Close()
	o := &output{in: w, file: pr.outputFile(instance), ended: make(chan struct{})}
	launch, err := json.Marshal(control.Launch{Output: o.file, Socket: filepath.Join(pr.host.Dir, control.OutputSocket(instance))})
	if err != nil {
		w.Close()
		return nil, fmt.Errorf("capture the program's output: %w", err)
	}
	cmd := exec.Command(pr.host.Output[0], pr.host.Output[1:]...)
	cmd.Env = append(os.Environ(), control.WorkerEnv+"="+string(launch))
	cmd.Stdin, cmd.Stdout, cmd.Stderr = r, os.Stderr, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // what ends the program's group leaves it alone
	if err := cmd.Start(); err != nil {
		w.Close()
		return nil, fmt.Errorf("capture the program's output: %w", err)
	}
	go func() {
		defer close(o.ended)
		cmd.Wait() //nolint:errcheck // without last words there is a status still
	}()
	return o, nil
}

// last returns the end of the program's output.
func (o *output) last() string {
	select {
	case <-o.ended:
	case <-time.After(outputTimeout): // the file may be there, if only the log's reader stalls
	}
	return takeLastWords(o.file)
}

func takeLastWords(file string) string {
	defer os.Remove(file)
	b, err := os.ReadFile(file)
	if err != nil {
		return ""
	}
	return string(b)
}
