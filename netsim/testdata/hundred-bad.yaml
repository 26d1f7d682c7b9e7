name: hundred-bad
about: A hundred robots meet four bad releases, at the start, after 20 minutes, on one model, and by a metric alone; none gets beyond its five canaries.
seed: 81
duration: 2h
world: {profile: mesh}
fleet: [{name: quad, count: 80, model: quad}, {name: hexa, count: 20, model: hexa}]
metrics: [{name: path_error_m, usual: 0.12}, {name: battery_per_km, usual: 4}]
releases:
  - {version: "1.0", size: 64KiB, installed: true}
  - {version: "1.1", size: 64KiB, behaviour: crash-at-start}
  - {version: "1.2", size: 64KiB, behaviour: unhealthy-after 20m}
  - {version: "1.3", size: 64KiB, behaviour: fails-on hexa, variants: [{model: quad}, {model: hexa}]}
  - {version: "1.4", size: 64KiB, changes: [{metric: path_error_m, times: 1.1}]}
story:
  - {after: joined, ship: {version: "1.1", watch: 30m, min_healthy: 1m, metrics: [path_error_m, battery_per_km]}}
  - {after: rolled-back 1.1, ship: {version: "1.2", watch: 30m, min_healthy: 1m, metrics: [path_error_m, battery_per_km]}}
  - {after: rolled-back 1.2, ship: {version: "1.3", watch: 30m, min_healthy: 1m, metrics: [path_error_m, battery_per_km]}}
  - {after: rolled-back 1.3, ship: {version: "1.4", watch: 30m, min_healthy: 1m, metrics: [path_error_m, battery_per_km]}}
  - {after: held 1.4, rollback: {reason: it drives worse}}
expect: {active: "1.0", reverted: ["1.1", "1.2", "1.3", "1.4"], reverted_ran_on: 5}
