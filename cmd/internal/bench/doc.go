// Package bench encodes the progress of a bench run in the reasons of plans and intents, so that
// any machine can resume or follow the run.
package bench
