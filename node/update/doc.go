// Package update implements the A/B update state machine for one component of one robot.
//
// A robot has two slots and a link to the current one. The payload (the robot's program) runs from
// the committed slot, and a new image is written to the other slot. An Updater moves through these
// phases:
//
//	idle → fetching → fetched → staging → staged → armed → trial → committed
//	                                                     ↘ reverting → reverted
//
// The payload is unaffected up to armed. During the trial the new slot runs. It commits after being
// healthy for long enough, and rolls back on a failed probe, an exit or a deadline.
//
// State that must survive a power failure is in a Record, which is written before the step that it
// permits. The attempt counter is decremented on disk before the new slot starts, and is restored
// only once the payload has been healthy. If anything is unreadable or unexpected, the committed
// slot runs.
//
// The package does no I/O and reads no clock. Its driver passes in events and executes the returned
// actions:
//
//	u := update.New(rec, update.Config{})
//	do(u.Step(now, update.Restarted{Linked: true, Link: update.A, Running: true}))
//	do(u.Step(now, update.Wanted{Release: ref, Variant: v, MayArm: true, Rollout: 3}))
//
// The driver executes actions in order, and responds to a Save before sending any other event. It
// sends a Tick when Deadline has passed. It must eventually respond to every action that has an Op,
// with one of the events documented on that action.
//
// DESIGN.md has the crash matrix: the guarantee at each crash point, and the test that checks it.
package update
