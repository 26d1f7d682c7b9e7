// Package rolloutcmd implements "starling rollout" and "starling rollback".
package rolloutcmd
