package releasebuild

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/bundle"
	"github.com/starling-swarm/starling/artifacts/fleetconfig"
	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/artifacts/trust"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/safefile"
	"github.com/starling-swarm/starling/node"
	"github.com/starling-swarm/starling/node/api"
	"github.com/starling-swarm/starling/node/operator"
)

// dataDriver is the driver of releases without a program.
const dataDriver = "data"

// newestTimeout limits the wait for a release that is signed, but may never have been imported.
const newestTimeout = 3 * time.Second

// AddingRelease returns the newest or else the active release of a component, if that release adds the
// component to robots. Otherwise it returns nil.
func AddingRelease(ctx context.Context, v *operator.Operator, component string) (*manifest.Release, error) {
	active := v.Swarm().Active(component)
	newest := lists.First(v.Trust.Releases(), func(l trust.Listed) bool {
		return l.Component == component && l.Ref.Counter == v.Trust.Counter(component)
	}).Ref
	if !newest.IsZero() && newest != active {
		short, cancel := context.WithTimeout(ctx, newestTimeout)
		defer cancel()
		if rel, _, err := v.FetchRelease(short, newest); err == nil && rel.Adds() {
			return rel, nil
		}
	}
	if active.IsZero() {
		return nil, nil
	}
	rel, _, err := v.FetchRelease(ctx, active)
	if err != nil || !rel.Adds() {
		return nil, err
	}
	return rel, nil
}

// followEarlier implies --add if earlier releases have added the component, so that robots that join later get
// it too. It also remembers whether they had only data.
func (o *Flags) followEarlier(ctx context.Context, v *operator.Operator) error {
	earlier, err := AddingRelease(ctx, v, o.Component)
	if earlier != nil {
		hasProgram := slices.ContainsFunc(earlier.Variants, func(v manifest.Variant) bool { return v.Driver != dataDriver })
		o.Add, o.wasData = true, !hasProgram && !IsRemoval(earlier.Ref())
	}
	return err
}

// InheritAdd implies --add if earlier releases have added the component. If no robot has the component, it implies
// --add for data only: a program under a mistyped name could compete with the real one for the robot's hardware.
func (o *Flags) InheritAdd(ctx context.Context, v *operator.Operator) error {
	if o.Built != nil || isBuiltIn(o.Component) {
		return nil
	}
	if err := o.followEarlier(ctx, v); o.Add || err != nil || o.Component == manifest.DefaultComponent {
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
	onlyData := !slices.ContainsFunc(variants, func(v bundle.VariantSpec) bool { return !o.isData(v) })
	if !o.Add && (!o.addData || !onlyData) {
		return nil
	}
	if isBuiltIn(o.Component) {
		return problem.New(api.Usage, "remove --add", "component %s is built in, and cannot be added", o.Component)
	}
	for i := range variants {
		v := &variants[i]
		v.Requires = lists.AppendNew(slices.Clone(v.Requires), manifest.AddRequirement)
		if v.Image != nil || !o.isData(*v) {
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

// isData reports whether a variant has the driver data, is one file that cannot be a program, or is a directory
// without a command that follows a release of data.
func (o *Flags) isData(v bundle.VariantSpec) bool {
	if v.Driver != bundle.DefaultDriver || len(v.Run) > 0 || v.Image != nil || bundle.IsArchive(v.Path) {
		return v.Driver == dataDriver
	}
	info, err := os.Stat(v.Path)
	if err == nil && info.IsDir() {
		return o.wasData && safefile.Missing(filepath.Join(v.Path, "run"))
	}
	return err == nil && info.Mode().IsRegular() && info.Mode()&0o111 == 0
}

// Removal returns the flags of a release without a program, which removes an added component.
func Removal(component string, counter uint64) *Flags {
	return &Flags{Component: component, Version: removalVersion(counter), Counter: counter, Add: true, driver: dataDriver, locks: []string{"none"}}
}

// IsRemoval reports whether a release was built with the flags of Removal.
func IsRemoval(r manifest.Ref) bool { return r.Version == removalVersion(r.Counter) }

func removalVersion(counter uint64) string { return fmt.Sprint("removed.", counter) }
