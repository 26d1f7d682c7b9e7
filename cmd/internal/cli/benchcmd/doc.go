// Package benchcmd implements "starling bench run", which tests a release and its rollback on the
// bench robots.
package benchcmd
