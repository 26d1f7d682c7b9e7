// Package follow shows the progress of a rollout, and turns its result into an exit code.
package follow
