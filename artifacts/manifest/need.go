package manifest

import "fmt"

// MaxNeeds bounds the components that one release depends on.
const MaxNeeds = 8

// A Need is a release's dependency on another component. A robot switches to the release only after
// it has committed a release of Component whose counter (the release's sequence number) is at least
// Counter. A rollback never waits for a dependency.
type Need struct {
	_         struct{} `cbor:",toarray"`
	Component string
	Counter   uint64 // 1 or more
}

// format returns the lowest format that can hold r, so that older builds can still read releases
// that use no new feature.
func (r *Release) format() uint {
	if len(r.Needs) > 0 {
		return ReleaseFormat
	}
	return PlainReleaseFormat
}

// checkNeeds returns the first problem in r.Needs.
func (r *Release) checkNeeds() error {
	if len(r.Needs) > MaxNeeds {
		return fmt.Errorf("the release depends on %d components, the limit is %d", len(r.Needs), MaxNeeds)
	}
	for i, n := range r.Needs {
		switch {
		case !ValidName(n.Component) || n.Counter == 0:
			return fmt.Errorf("a dependency has an invalid component name (%q) or release counter (%d)", n.Component, n.Counter)
		case n.Component == r.Component:
			return fmt.Errorf("the release cannot depend on its own component (%s)", n.Component)
		case i > 0 && n.Component <= r.Needs[i-1].Component:
			return fmt.Errorf("dependencies are not sorted by component, or %q appears twice", n.Component)
		}
	}
	return nil
}
