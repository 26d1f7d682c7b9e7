// Package releasecmd implements "starling release".
package releasecmd
