name: restart-while-armed
about: >-
  A canary lost power after its request was logged, and returned after the install deadline.
  A voter permitted its new request because of the old one, while the leader deferred it. The
  canary stage passed, and the first wave began, with that robot on trial.
seed: 6
duration: 50m
world: {profile: mesh}
fleet:
  - {name: cart, count: 6}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
story:
  - after: joined + 20s
    ship: {version: "1.1", canary_min: 2, batch: 1, waves: [100%], min_healthy: 10s, install_deadline: 30s}
faults:
  - {when: trial 1.1 + 1s, pick: robots but leader, power_cut: {restart: 1m45s, step: app/trial, torn: true}}
  - {when: trial 1.1 + 90s, for: 30s, pick: robots, loss: {rate: 15%}}
expect: {active: "1.1"}
