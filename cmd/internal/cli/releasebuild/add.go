package releasebuild

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// dataDriver is the driver of releases without a program.
const dataDriver = "data"

// newestTimeout limits the wait for a release that is signed, but may never have been imported.
const newestTimeout = 3 * time.Second

// IsAdded reports whether the newest or the active release of a component adds it to robots.
func IsAdded(ctx context.Context, v *operator.Operator, component string) (bool, error) {
	active := v.Swarm().Active(component)
	newest := lists.First(v.Trust.Releases(), func(l trust.Listed) bool {
		return l.Component == component && l.Ref.Counter == v.Trust.Counter(component)
	}).Ref
	if !newest.IsZero() && newest != active {
		short, cancel := context.WithTimeout(ctx, newestTimeout)
		defer cancel()
		if rel, _, err := v.FetchRelease(short, newest); err == nil && rel.Adds() {
			return true, nil
		}
	}
	if active.IsZero() {
		return false, nil
	}
	rel, _, err := v.FetchRelease(ctx, active)
	return err == nil && rel.Adds(), err
}

// InheritAdd implies --add if earlier releases have added the component, so that robots that join later get it
// too. If no robot has the component, it implies --add for data only: a program under a mistyped name could
// compete with the real one for the robot's hardware.
func (o *Flags) InheritAdd(ctx context.Context, v *operator.Operator) (err error) {
	if o.Add || o.Built != nil || isBuiltIn(o.Component) {
		return nil
	}
	if o.Add, err = IsAdded(ctx, v, o.Component); o.Add || err != nil || o.Component == manifest.DefaultComponent {
		return err
	}
	all, err := v.Client.Nodes(ctx)
	if err != nil {
		return err
	}
	reported := func(is func(component string) bool) bool {
		return slices.ContainsFunc(all.Nodes, func(n node.NodeView) bool {
			return slices.ContainsFunc(n.Reports, func(r node.ReportView) bool { return is(r.Component) })
		})
	}
	o.addData = reported(func(string) bool { return true }) && !reported(func(c string) bool { return c == o.Component })
	return nil
}

func isBuiltIn(component string) bool {
	return component == manifest.AgentComponent || component == fleetconfig.Component
}

// markAdded makes the variants add their component, if the flags say so.
func (o *Flags) markAdded(variants []bundle.VariantSpec) error {
	onlyData := !slices.ContainsFunc(variants, func(v bundle.VariantSpec) bool { return !isData(v) })
	if !o.Add && (!o.addData || !onlyData) {
		return nil
	}
	if isBuiltIn(o.Component) {
		return problem.New(api.Usage, "remove --add", "component %s is built in, and cannot be added", o.Component)
	}
	for i := range variants {
		v := &variants[i]
		v.Requires = lists.AppendNew(slices.Clone(v.Requires), manifest.AddRequirement)
		if v.Image != nil || !isData(*v) {
			continue
		}
		var s manifest.Settings
		var err error
		if v.Settings != nil {
			if s, err = manifest.ParseSettings(v.Settings); err != nil {
				return err
			}
		}
		s.NoProgram, v.Driver = true, dataDriver
		if v.Settings, err = s.Encode(); err != nil {
			return err
		}
	}
	return nil
}

// isData reports whether a variant has the driver data, or is one file that cannot be a program.
func isData(v bundle.VariantSpec) bool {
	if v.Driver != bundle.DefaultDriver || len(v.Run) > 0 || v.Image != nil || bundle.IsArchive(v.Path) {
		return v.Driver == dataDriver
	}
	info, err := os.Stat(v.Path)
	return err == nil && info.Mode().IsRegular() && info.Mode()&0o111 == 0
}

// Empty makes the flags describe a release without a program, which removes an added component.
func (o *Flags) Empty() {
	o.Add, o.driver, o.requires, o.locks = true, dataDriver, &Requirements{}, []string{"none"}
}
