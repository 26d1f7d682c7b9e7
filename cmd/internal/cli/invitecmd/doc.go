// Package invitecmd implements "starling invite".
package invitecmd
