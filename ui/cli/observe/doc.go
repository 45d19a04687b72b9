// Package observe has the commands that show what happens in a cluster: status, health, events, tasks, load, logs and notifications.
package observe
