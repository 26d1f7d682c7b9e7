// Package operator builds releases and rolls them out to a swarm. The starling command, its web
// page and its terminal view are built on it, and other Go programs can use it too.
//
// [Build] writes a release to a file. [Connect] returns an [Operator], which controls the swarm
// through the API of a running node. A typical update has these steps, which the example shows:
//
//   - [trust.Publish] signs the release with the owner's key. The release's counter must be higher
//     than those of the component's earlier releases; see [trust.Set.Releases].
//   - [Operator.Publish] announces the result to the swarm.
//   - [api.Client.Import] gives the release's images to the node, which serves them.
//   - [Operator.Plan] drafts its rollout.
//   - [Operator.Start] starts the rollout.
//   - [Watch] follows the rollout until it ends.
//
// To intervene, use [Operator.Pause], [Operator.Resume], [Operator.Rollback], [Operator.Freeze] and
// [Operator.Unfreeze].
//
// An Operator acts on its snapshot of the swarm, and the steps above do not update that snapshot.
// Call [Operator.Refresh] after publishing a release, and before intervening in a rollout that has
// started or ended since the snapshot was taken.
//
// In a directory that "starling init" has created, the node's socket is node/api.sock; pass its path
// to [api.Dial]. The keys are keys/owner.key and keys/operator.key; open them with [trust.OpenKey].
//
// The package neither prints nor prompts. It signs through a [Keystore], so the operator's key may
// be stored outside the process. Signed plans carry the time of this machine's clock, which must be
// correct. Errors that a user can correct are of type [*api.Problem], and include a hint that
// refers to the starling command.
//
// A [Planner] decides which robots a rollout includes and in which order they update. It does no
// I/O, so the simulator uses it directly.
package operator
