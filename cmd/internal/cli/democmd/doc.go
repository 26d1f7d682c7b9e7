// Package democmd implements "starling demo" and "starling try".
package democmd
