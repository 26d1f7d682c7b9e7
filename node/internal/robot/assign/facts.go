package assign

import (
	"slices"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/consensus/rollout"
	"github.com/starling-swarm/starling/gossip/member"
	"github.com/starling-swarm/starling/node/internal/robot/pair"
	"github.com/starling-swarm/starling/node/update"
)

// Facts is a snapshot of everything on which the decision depends.
type Facts struct {
	Swarm
	Documents
	// Level is the highest feature level that the robot supports.
	Level uint
	// Labels select the robot's variants. They are nil if the robot is not in the member list.
	Labels map[string]string
	// MaxIntermediate bounds the length of an upgrade path.
	MaxIntermediate int

	Programs []*Component
	// Agent is the component that updates Starling itself, or nil.
	Agent *Component
	// Configurable is true if the robot applies the fleet configuration. Settings is nil until the robot
	// has created that component.
	Configurable bool
	Settings     *Settings
	// Unwritable is true if an attempt to store pairs has failed.
	Unwritable bool
}

// Documents holds verified documents by their digests. It may be empty at first, because a decision names
// the document that it lacks.
type Documents struct {
	Releases map[manifest.Digest]*manifest.Release
	Plans    map[manifest.Digest]*rollout.Plan
	// Unavailable holds the error of each document that could not be fetched.
	Unavailable map[manifest.Digest]error
}

// A Component is the state of one component on the robot.
type Component struct {
	Standing
	// Committed is like Runs, but may be update.Adopted or update.Packaged. CommittedName describes it.
	Committed     manifest.Ref
	CommittedName string
	Installed     bool
	// Added is true if a release has added the component. Its first release rolls back to nothing.
	Added bool
	// Phase, Release and Before are those of update.Status.
	Phase            member.Phase
	Release, Before  manifest.Ref
	RolledBackByHand bool
	// Last is the latest event of its type that the component has received.
	Last update.Wanted

	// Pairing is set for programs, if Facts.Settings is not nil.
	Pairing
}

// Pairing describes the settings of one program.
type Pairing struct {
	Pairs pair.State
	// Values holds the program's values in each readable release of Settings.Staged, and in the zero release.
	Values map[manifest.Ref]Values
	// Restartable is false if a switch of the settings does not restart the program.
	Restartable bool
	// Testing is true while new settings are on trial with the installed program, or are being rolled back.
	Testing bool
	// Cleared is true if the last settings were rolled back although this program had not failed with them.
	Cleared bool
}

// Values identifies a program's values in one release of the settings.
type Values struct {
	pair.Settings
	// MissingSecrets lists the secrets that the robot cannot decrypt. It is empty after the first install.
	MissingSecrets []string
}

// Settings is the state of the component of the fleet configuration.
type Settings struct {
	Component
	// Staged lists the releases in verified slots.
	Staged []manifest.Ref
	// Linked identifies the document whose values apply.
	Linked manifest.Digest
	// Ahead lists the settings that committed programs run with in place of the committed settings.
	Ahead []manifest.Ref
	// Restarts is true if a switch to the other slot would restart a program.
	Restarts bool
	// Inconclusive is true if the last trial has failed, but a program may have failed by itself.
	Inconclusive bool
}

// switching reports whether an update or a rollback is about to replace the program, or is testing it.
func (c *Component) switching() bool {
	return c.Phase == member.Armed || c.Phase == member.Trial || c.Phase == member.Reverting
}

// components returns all components of the robot.
func (f *Facts) components() []*Component {
	all := slices.Clip(f.Programs)
	if f.Agent != nil {
		all = append(all, f.Agent)
	}
	if f.Settings != nil {
		all = append(all, &f.Settings.Component)
	}
	return all
}

// named returns the component with the given name, or nil.
func (f *Facts) named(name string) *Component {
	return lists.First(f.components(), func(c *Component) bool { return c.Name == name })
}

func (f *Facts) outdated() bool { return f.Order.Level > f.Level }
