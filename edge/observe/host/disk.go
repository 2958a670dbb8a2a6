package host

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/cluster/fabric/embedded"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

const (
	diskEvery = time.Second
	// lowPart is the part of a disk that is left when it is worth a warning, as in
	// the alarm HawserDiskLow.
	lowPart = 10
)

// Disks are the file systems that a node writes to. The zero value has none.
type Disks []*disk

// disk is one of them. Only look asks the file system, which may hang: heartbeats and
// metrics have what it found.
type disk struct {
	setting, path string                         // path is a directory
	space         atomic.Pointer[embedded.Space] // nil: not known
	full          atomic.Bool
	low, over     *conditions.Condition
}

// NewDisks finds the disks of the data directory, which comes first and has the
// streams of NATS inside, and of the audit file, if that is another.
func NewDisks(dataDir, auditFile string, log *conditions.Log) Disks {
	all := Disks{newDisk("node.data_dir", dataDir, log)}
	audit := filepath.Dir(auditFile)
	data, err := embedded.SpaceOf(dataDir)
	other, errOther := embedded.SpaceOf(audit)
	if err == nil && errOther == nil && other.Device != data.Device {
		all = append(all, newDisk("admin.audit_file", audit, log))
	}
	return all
}

func newDisk(setting, path string, log *conditions.Log) *disk {
	return &disk{setting: setting, path: path,
		low:  log.New(conditions.Kind{Began: "a disk is getting full", Over: "a disk that was getting full has space again"}, "path", path),
		over: log.New(conditions.Kind{Began: "a disk is full: see \"Disk full\" in the RUNBOOK", Over: "a disk that was full has space again"}, "path", path)}
}

// Run looks at the disks until ctx ends.
func (d Disks) Run(ctx context.Context) {
	ticker := ticks.New(diskEvery)
	defer ticker.Stop()
	for {
		for _, one := range d {
			one.look()
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

func (d *disk) look() {
	space, err := embedded.SpaceOf(d.path)
	if err != nil {
		d.space.Store(nil)
		return
	}
	d.space.Store(&space)
	d.full.Store(space.Full(d.full.Load()))
	left := fmt.Errorf("%d of %d MiB are free", space.Free>>20, space.Total>>20)
	switch {
	case d.full.Load():
		d.over.Report(left)
	case isLow(space):
		d.over.Report(nil)
		d.low.Report(left)
	default:
		d.over.Report(nil)
		d.low.Report(nil)
	}
}

func isLow(s embedded.Space) bool { return s.Free < s.Total/lowPart }

// ErrFull is why a node does not deliver while the disk of its data is full.
var ErrFull = errors.New("the disk of node.data_dir is full: free some space, and the node goes on by itself")

// Ready is nil unless the data directory takes no more.
func (d Disks) Ready() error {
	if len(d) > 0 && d[0].full.Load() {
		return ErrFull
	}
	return nil
}

// Troubles returns the disks that are full, or nearly.
func (d Disks) Troubles() (all []*clusterv1.Trouble) {
	for _, one := range d {
		if space := one.space.Load(); space != nil && (one.full.Load() || isLow(*space)) {
			all = append(all, &clusterv1.Trouble{What: fmt.Sprintf("the disk of %s has %d of %d MiB free", one.setting, space.Free>>20, space.Total>>20), Runbook: "disk-full"})
		}
	}
	return all
}

var (
	diskFree = prometheus.NewDesc("hawser_node_disk_free_bytes", "Free space of the disks that the node writes to, by the setting that says where; admin.audit_file only where that is on another disk.", []string{"setting"}, nil)
	diskSize = prometheus.NewDesc("hawser_node_disk_size_bytes", "Size of these disks.", []string{"setting"}, nil)
)

// Describe implements prometheus.Collector.
func (d Disks) Describe(ch chan<- *prometheus.Desc) { ch <- diskFree; ch <- diskSize }

// Collect implements prometheus.Collector.
func (d Disks) Collect(ch chan<- prometheus.Metric) {
	for _, one := range d {
		free, size := math.NaN(), math.NaN()
		if s := one.space.Load(); s != nil {
			free, size = float64(s.Free), float64(s.Total)
		}
		ch <- prometheus.MustNewConstMetric(diskFree, prometheus.GaugeValue, free, one.setting)
		ch <- prometheus.MustNewConstMetric(diskSize, prometheus.GaugeValue, size, one.setting)
	}
}
