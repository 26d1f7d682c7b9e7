// Package operator builds releases and rolls them out. The starling command, its web page and its
// terminal view use it, and so can any Go program.
//
// [Build] writes a release into a file. [Connect] returns an [Operator], which works through the API
// of a running node: [Operator.Publish] announces a release that the owner has signed,
// [Operator.Plan] drafts its rollout, and [Operator.Start] starts it. [Watch] follows a rollout.
// [Operator.Pause], [Operator.Resume], [Operator.Rollback], [Operator.Freeze] and [Operator.Unfreeze]
// intervene.
//
// The package neither prints nor prompts. It signs through a [Keystore], so the operator's key may live
// outside the process. Signed plans carry the time of this machine's clock, which must be correct.
// Errors that a user can correct are of type [*api.Problem], with a hint in terms of the starling
// command.
//
// A [Planner] decides which robots a rollout includes and in which order they update. It does no I/O,
// so the simulator uses it directly.
package operator
