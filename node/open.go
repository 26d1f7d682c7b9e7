package node

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/health/reports"
	"github.com/starling-swarm/starling/node/internal/inspect/auditlog"
	"github.com/starling-swarm/starling/node/internal/machine/crashlog"
	"github.com/starling-swarm/starling/node/internal/peers/network"
	"github.com/starling-swarm/starling/node/internal/peers/rpc"
	"github.com/starling-swarm/starling/node/internal/robot/component"
	"github.com/starling-swarm/starling/node/internal/robot/programs"
	"github.com/starling-swarm/starling/node/internal/robot/selfupdate"
)

// open opens the components, the node's identity and its ports, in that order. Failures of optional
// parts are only logged.
func (n *Node) open() (err error) {
	if err := n.openPrograms(); err != nil {
		return err
	}
	if n.cfg.AtOnce {
		n.programs.Start()
		n.programs.WaitStarted()
	}
	cfg, c := n.cfg, n.cluster
	if err := c.Dir.FinishLeaving(); err != nil {
		return err
	}
	if err := n.openIdentity(); err != nil {
		return err
	}
	n.discovery.Ports, err = network.Listen(network.ListenConfig{
		Network: cfg.Network, Gossip: cfg.Gossip, Bulk: cfg.Bulk, Control: cfg.Control, AnyPort: cfg.AnyPort, File: c.Dir.Path("ports"), Log: cfg.Log,
	})
	if err != nil {
		return err
	}
	err = n.rpc.Open(rpc.HostConfig{
		Network: cfg.Network, Ports: n.discovery.Ports, Resolve: n.discovery.Resolve, Relay: n.relay.HostConfig, Faults: n.transfer.Faults, CongestionControl: cfg.CongestionControl,
	})
	if err != nil {
		return err
	}
	if c.OperatorNode {
		if err := n.admin.Open(cfg.OperatorKey); err != nil {
			return err
		}
	}
	const silentReports = 4 // after this many missed reports, the audit records a robot as silent
	audit := auditlog.New(auditlog.Config{
		Dir: c.Dir.Path("audit"), Key: c.PrivateKey, View: c.View, Docs: c.Docs, Want: n.documents.Want, Image: n.images.Cache.At,
		Size: cfg.AuditBytes, Keep: cfg.AuditKeep,
		Batch: c.Timing.Retry, Silence: silentReports * max(c.Timing.Report, c.Timing.IdleReport), Log: cfg.Log,
		ExtraSilence: func(i member.Index) time.Duration {
			if m, _ := c.Gossip.Lookup(i); m.Metered {
				return (silentReports - 1) * reports.MeteredInterval
			}
			return 0
		},
	})
	n.records.Recorder, n.reports.Audit, n.voter.Audit, n.auditor.Recorder = audit, audit, audit, audit
	return n.transfer.Open()
}

// openIdentity loads this machine's key and membership, and the state saved by earlier runs.
func (n *Node) openIdentity() error {
	c, log := n.cluster, n.cfg.Log
	if !n.cfg.NoReserve {
		n.reserve.Open()
	}
	c.Crashes = crashlog.Load(c.Dir)
	damaged, err := c.Dir.Repair()
	if err != nil {
		log.Warn("cannot back up the key and the membership; continuing", "err", err)
	}
	if c.PrivateKey, err = c.Dir.Key(); err != nil {
		return err
	}
	n.discovery.Open()
	if m, err := c.Dir.Membership(); err == nil {
		c.SetMembership(m)
	} else if !errors.Is(err, ErrNotJoined) || n.cfg.Invite == nil {
		return err
	}
	if err := n.history.Open(c.Dir.Path("history"), c.ID()); err != nil {
		log.Warn("cannot read or write the event history", "err", err)
	}
	for _, name := range damaged {
		path := c.Dir.Path(name)
		log.Warn("restored the damaged file " + path + " from its backup copy")
		text := path + " was damaged and has been restored from its backup copy"
		n.history.Record(Event{Kind: "file-damaged", Member: string(c.ID()), Text: text})
	}
	return nil
}

// openPrograms locks the state directory and creates the components.
func (n *Node) openPrograms() (err error) {
	if n.lock, err = n.cluster.Dir.Lock(); err != nil {
		return err
	}
	for _, c := range n.cfg.Former {
		n.programs.Former = append(n.programs.Former, &programs.Former{Name: c.Name, Driver: c.Installer})
	}
	for _, c := range n.cfg.Components {
		r, err := n.newRunner(c)
		if err != nil {
			return err
		}
		if selfupdate.IsStarlingd(c.Installer) {
			n.programs.Agent = r
		} else {
			n.programs.Configured = append(n.programs.Configured, r)
		}
	}
	n.additions.Restore()
	n.settings.Open(n.componentEnv(fleetconfig.Component), n.host.Node())
	return nil
}

func (n *Node) newRunner(c Component) (*component.Runner, error) {
	c.Name = cmp.Or(c.Name, manifest.DefaultComponent)
	if c.Installer == nil || !manifest.ValidName(c.Name) {
		return nil, fmt.Errorf("%w: component %q needs a valid name and an Installer", ErrConfig, c.Name)
	}
	if _, self := c.Installer.(selfupdate.Self); self {
		c.Watches = append(slices.Clip(c.Watches), n.host.AgentWatch(c.Name))
	}
	env := n.componentEnv(c.Name)
	env.Measure, env.BeforeStart, env.Config = n.metrics.Board.Program, n.programs.ReplaceFormer, n.settings
	return component.New(component.Config(c), env, n.host.Node())
}

// componentEnv returns the resources that every component gets.
func (n *Node) componentEnv(name string) component.Env {
	t := n.cluster.Timing
	return component.Env{
		Dir: n.cluster.Dir.Path("state", name), Cache: n.images.Cache, Releases: n.cluster.Releases,
		RetryDelay: t.Retry, RequestTimeout: t.Call, ProgressInterval: t.Report / 2, Window: n.host.Windows.Check, Log: n.cfg.Log,
		Secrets: n.cluster.Secrets, Pairs: n.settings, FailPoint: n.cfg.FailPoint,
	}
}

// closeServices closes the open services, in the reverse order of opening.
func (n *Node) closeServices() error {
	n.programs.Stop()
	n.records.Close()
	errs := []error{n.images.Cache.Close()}
	for _, r := range n.programs.All() {
		errs = append(errs, r.Close())
	}
	errs = append(errs, n.rpc.Close(), n.discovery.Close(), n.history.Close())
	n.reserve.Close()
	if n.lock != nil {
		errs = append(errs, n.lock.Unlock())
	}
	return errors.Join(errs...)
}
