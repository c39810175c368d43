package restore

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/binnacle-project/binnacle"
	"github.com/binnacle-project/binnacle/internal/storage/backupfile"
	"github.com/binnacle-project/binnacle/internal/storage/damage"
	"github.com/binnacle-project/binnacle/internal/storage/state/etcd"
	"github.com/binnacle-project/binnacle/membership/pki"
)

// replaceTraffic gives a stopped manager the traffic of a backup of its cluster, and moves its own aside.
func (c *counts) replaceTraffic(cluster binnacle.ClusterID) error {
	keys := filepath.Join(c.DataDir, "ca")
	if !exists(pki.CertFile(keys)) {
		return fmt.Errorf("%s is not the data directory of a manager: name that with --data-dir, or leave out --only-traffic", c.DataDir)
	}
	authority, err := pki.OpenAuthority(keys)
	switch {
	case err != nil:
		return err
	case cluster != "" && cluster != authority.Cluster() && !c.NewCluster:
		return fmt.Errorf("the backup belongs to cluster %s, and this manager to %s: to take its traffic anyway, %s", cluster, authority.Cluster(), c.advice.newCluster)
	case !exists(filepath.Join(c.dir, backupfile.TrafficFolder)):
		return errors.New("the backup has no history of traffic")
	}
	if err := etcd.Claim(filepath.Join(c.DataDir, "state")); err != nil {
		return err
	}
	if exists(c.trafficDir()) {
		aside := filepath.Join(c.DataDir, "unused-traffic-"+time.Now().UTC().Format("20060102T150405"))
		if err := damage.Move(c.trafficDir(), aside); err != nil {
			return err
		}
		c.Log.Warn("moved the former store of traffic aside; delete it unless you need it", "dir", aside)
	}
	return c.installTraffic()
}
