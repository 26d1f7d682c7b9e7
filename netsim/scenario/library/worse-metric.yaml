name: worse-metric
about: One release worsens a metric and another stops reporting one; both are held at the canary stage although the leader crashes, and a third release completes.
seed: 80
duration: 40m
fleet: [{name: cart, count: 12}]
metrics: [{name: path_error_m, usual: 0.12}, {name: speed_mps, usual: 1.5}]
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 64KiB, changes: [{metric: path_error_m, times: 1.75}]}
  - {version: "1.2", size: 64KiB, changes: [{metric: speed_mps, gone: true}]}
  - {version: "1.3", size: 64KiB, changes: [{metric: path_error_m, times: 0.7}]}
story:
  - {after: joined + 2m, ship: {version: "1.1", canary_min: 2, waves: [100%], soak: 2m, metrics: [path_error_m, speed_mps=-20%]}}
  - {after: held 1.1, rollback: {reason: it drives worse}}
  - {after: rolled-back 1.1 + 5m, ship: {version: "1.2", canary_min: 2, waves: [100%], soak: 2m, metrics: [path_error_m, speed_mps=-20%]}}
  - {after: held 1.2, rollback: {reason: the speed metric is missing}}
  - {after: rolled-back 1.2, ship: {version: "1.3", canary_min: 2, waves: [100%], soak: 2m, metrics: [path_error_m, speed_mps=-20%]}}
faults:
  - {when: committed 1.1 + 115s, pick: leader, crash: {restart: 30s}}
expect: {active: "1.3", reverted: ["1.1", "1.2"], reverted_ran_on: 2}
