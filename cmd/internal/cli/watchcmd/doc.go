// Package watchcmd implements "starling watch" and "starling rollout wait", and shows the progress
// of a rollout for other commands.
package watchcmd
