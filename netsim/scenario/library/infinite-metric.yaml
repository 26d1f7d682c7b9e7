name: infinite-metric
about: A release's filter diverges and reports an infinite error; the metric comparison holds the rollout at the canary stage.
seed: 81
duration: 20m
fleet: [{name: cart, count: 6}]
metrics: [{name: path_error_m, usual: 0.12}]
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 64KiB, changes: [{metric: path_error_m, diverges: true}]}
story:
  - {after: joined + 2m, ship: {version: "1.1", canary_min: 2, waves: [100%], soak: 2m, metrics: [path_error_m]}}
  - {after: held 1.1, rollback: {reason: the filter diverges}}
expect: {active: "1.0", reverted: ["1.1"], reverted_ran_on: 2}
