// Package bench reads the progress of a bench run from its plan and its rollout, so that any machine
// can resume or follow the run.
package bench
