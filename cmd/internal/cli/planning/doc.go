// Package planning drafts the plan of a rollout, prints it, and starts the rollout.
package planning
