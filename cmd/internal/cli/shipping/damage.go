package shipping

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/starling-swarm/starling/artifacts/async"
	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/store"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/operator"
)

const (
	// storeDamaged is the code of the warning about the node's store.
	storeDamaged = "store_damaged"
	// robotCheckTimeout limits the wait for all robots to check their files.
	robotCheckTimeout = 3 * time.Second
	// healthTimeout limits the wait of a CI job's new node for the robots' first reports.
	healthTimeout = 10 * time.Second
	// healthPoll is the interval of that wait.
	healthPoll = 200 * time.Millisecond
	// maxRobotChecks limits the concurrent requests to robots.
	maxRobotChecks = 16
)

// findDamage describes the damage that shipping the content of rel again would repair, or returns "".
func findDamage(ctx context.Context, v *operator.Operator, rel *manifest.Release, robots []*node.NodeView) (string, error) {
	for _, variant := range rel.Variants {
		if damaged, err := isDamagedInStore(ctx, v, variant.Manifest); err != nil {
			return "", err
		} else if damaged {
			return "the copy in this machine's store is damaged", nil
		}
	}
	if names := modifiedRobots(ctx, v, rel.Component, robots); len(names) > 0 {
		return "files are modified or damaged on " + human.JoinFirst(names, 4, ", "), nil
	}
	return "", nil
}

// isDamagedInStore reports whether the node stores an image that is known or likely to lack chunks.
func isDamagedInStore(ctx context.Context, v *operator.Operator, image manifest.Digest) (bool, error) {
	pool, warned := store.PoolIn(v.Images), v.Status.Warns(storeDamaged)
	switch {
	case v.Images == "": // the warning does not name the image
		return warned, nil
	case safefile.Missing(pool.Marker(image)):
		return warned && !safefile.Missing(filepath.Join(v.Images, image.String())), nil
	}
	m, err := v.Manifest(ctx, image)
	if err != nil {
		return false, fmt.Errorf("check the stored image %s: %w", image.Short(), err)
	}
	missing, _ := pool.Missing(m) // a read removes a damaged chunk
	return len(missing) > 0, nil
}

// awaitHealth returns the selected robots when all have reported on a component. A CI job may not request a
// check, and its node starts without reports. After healthTimeout, it names the robots whose state is unknown.
func awaitHealth(ctx context.Context, c *cli.Env, v *operator.Operator, only operator.Selector, component string) ([]*node.NodeView, error) {
	for deadline := time.Now().Add(healthTimeout); ; async.Sleep(ctx, healthPoll) { // the next request reports an interrupt
		robots, err := selectedRobots(ctx, v, only)
		silent := lists.Filter(robots, func(n *node.NodeView) bool { return n.ReportOf(component) == nil })
		if err != nil || len(silent) == 0 {
			return robots, err
		}
		if time.Now().After(deadline) {
			c.Note("No report on the files of %s from: %s", component, human.JoinFirst(lists.Map(silent, func(n *node.NodeView) string { return string(n.ID) }), 4, ", "))
			return robots, nil
		}
	}
}

// modifiedRobots returns the robots with modified files of a component. Robots check their files hourly, so
// it requests a new check from those that are online. If there is no response, the last report counts.
func modifiedRobots(ctx context.Context, v *operator.Operator, component string, robots []*node.NodeView) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, robotCheckTimeout)
	defer cancel()
	modified := make([]bool, len(robots))
	var g errgroup.Group
	g.SetLimit(maxRobotChecks)
	for i, n := range robots {
		if modified[i] = n.HasModifiedFiles(component); modified[i] || !n.Online() || n.ReportOf(component) == nil {
			continue
		}
		g.Go(func() error {
			s, err := v.Client.RetryStatus(ctx, n.ID, component)
			modified[i] = err == nil && slices.ContainsFunc(s.Components, func(c node.RetryComponent) bool { return c.Phase == node.RepairPhase })
			return nil
		})
	}
	_ = g.Wait() // no call returns an error
	for i, n := range robots {
		if modified[i] {
			names = append(names, string(n.ID))
		}
	}
	return names
}
