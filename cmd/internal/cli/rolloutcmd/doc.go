// Package rolloutcmd implements "starling rollout" and "starling rollback" on top of package
// operator.
package rolloutcmd
