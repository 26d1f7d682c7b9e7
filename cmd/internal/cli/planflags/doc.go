// Package planflags defines the flags of a rollout plan, and reads them from the command line, a
// YAML file or a preset.
package planflags
