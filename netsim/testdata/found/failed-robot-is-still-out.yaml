name: failed-robot-is-still-out
about: The next batch waits until a failed robot has rolled back.
seed: 101061
duration: 55m
until_stable: true
world:
  profile: mesh
  links: [{from: cart-1, to: all, latency: 20ms, jitter: 10ms}]
  record_warnings: true
fleet:
  - {name: cart, count: 5, model: mk1, labels: {zone: a}}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB, installed: true}
  - {version: "1.1", size: 8KiB, behaviour: slow-leak 30s}
  - {version: "1", component: fleet-config, settings: [{name: ID, value: fleet}]}
  - version: "2"
    component: fleet-config
    settings:
      - {name: ID, value: fleet}
      - {name: SPEED, value: "2", labels: {model: mk1}, behaviour: crash-after 2s}
story:
  - after: joined + 20s
    timeout: 1m30s
    ship:
      version: fleet-config/1
      canary: 0%
      canary_min: 0
      waves: [20%, 50%, 100%]
      soak: 2s
      install_deadline: 30s
  - after: done fleet-config/1
    timeout: 1m30s
    ship:
      version: fleet-config/2
      canary_min: 2
      canary_max_failures: 1
      waves: [50%, 100%]
      install_deadline: 30s
  - after: rolled-back fleet-config/2
    timeout: 1m30s
    ship: {version: "1.1", canary: 0%, canary_min: 0, waves: [50%, 100%], install_deadline: 2m}
  - {after: committed 1.1, timeout: 1m30s, genesis: {}}
  - {after: trial 1.1 + 1s, timeout: 1m30s, halt: check}
  - {after: leader + 10s, timeout: 1m30s, clear: checked}
