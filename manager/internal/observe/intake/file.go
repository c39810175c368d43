package intake

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/binnacle-project/binnacle/internal/storage/atomicfile"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/format"
)

const (
	formatVersion = 1
	// savedStarts bounds the start times of one process in the file. One of them is enough to find it.
	savedStarts = 64
)

// A namesFile is what Options.Path has, as JSON.
type namesFile struct {
	Version   int            `json:"version"`
	Processes []savedProcess `json:"processes"`
	Instances []instance     `json:"instances,omitempty"`
}

type savedProcess struct {
	process
	Peers []netip.Addr `json:"peers"`
}

func (in *Intake) load() error {
	path := in.o.Path
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the names of senders: %w", err)
	}
	err = in.decode(data, path)
	if err == nil || errors.Is(err, format.ErrNewer) {
		return err
	}
	in.o.Damaged.Report(in.o.Log, damage.Report{
		Store: "metrics", File: filepath.Base(path), KeptAt: path + ".damaged", Err: err, Lost: "senders behind Collectors may get other names",
	})
	return damage.Move(path, path+".damaged")
}

func (in *Intake) decode(data []byte, path string) error {
	var file namesFile
	if err := json.Unmarshal(data, &file); err != nil {
		return err
	}
	if file.Version > formatVersion {
		return format.Newer("names of senders", path, file.Version, formatVersion)
	}
	in.instances.restore(file.Instances)
	n := in.names
	for i := range file.Processes[:min(len(file.Processes), maxProcesses)] {
		saved := &file.Processes[i]
		n.add(&saved.process)
		for _, peer := range slices.Backward(saved.Peers) {
			n.addresses.Restore(saved.addressKey(), peer)
		}
	}
	return nil
}

// save writes the names if a process has come or gone. With always, it also writes their newest times.
func (in *Intake) save(always bool) error {
	hasOtherInstances := in.instances.takeChanged()
	n := in.names
	n.mu.Lock()
	if !n.changed && !hasOtherInstances && (!always || len(n.all) == 0) {
		n.mu.Unlock()
		return nil
	}
	n.changed = false
	n.mu.Unlock()

	err := in.CopyNames(in.o.Path)
	if err != nil {
		n.mu.Lock()
		n.changed = true
		n.mu.Unlock()
	}
	return err
}

// CopyNames writes the names to a file that can take the place of Options.Path.
func (in *Intake) CopyNames(path string) error {
	n := in.names
	file := namesFile{Version: formatVersion, Instances: in.instances.list()}
	n.mu.Lock()
	for _, p := range n.all {
		saved := savedProcess{*p, n.addresses.OfMetrics(p.addressKey())}
		saved.Starts = slices.Clone(p.Starts[:min(len(p.Starts), savedStarts)])
		saved.DeltaTimes = slices.Clone(p.DeltaTimes[max(len(p.DeltaTimes)-savedStarts, 0):])
		file.Processes = append(file.Processes, saved)
	}
	n.mu.Unlock()

	data, err := json.Marshal(file)
	if err != nil {
		return err
	}
	return atomicfile.Write(path, data, 0o600)
}
