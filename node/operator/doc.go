// Package operator builds releases and rolls them out to a swarm. The starling command, its web
// page and its terminal view are built on it, and other Go programs can use it too.
//
// [Build] writes a release to a file. [Connect] returns an [Operator], which controls the swarm
// through the API of a running node. A typical update has four steps:
//
//   - [Operator.Publish] announces a release that the owner has signed.
//   - [Operator.Plan] drafts its rollout.
//   - [Operator.Start] starts the rollout.
//   - [Watch] follows the rollout until it ends.
//
// To intervene, use [Operator.Pause], [Operator.Resume], [Operator.Rollback], [Operator.Freeze] and
// [Operator.Unfreeze].
//
// The package neither prints nor prompts. It signs through a [Keystore], so the operator's key may
// be stored outside the process. Signed plans carry the time of this machine's clock, which must be
// correct. Errors that a user can correct are of type [*api.Problem], and include a hint that
// refers to the starling command.
//
// A [Planner] decides which robots a rollout includes and in which order they update. It does no
// I/O, so the simulator uses it directly.
package operator
