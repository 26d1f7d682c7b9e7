name: ship-after-a-restart
about: >
  A laptop ships twice soon after its start, while most robots are off. The first command succeeded, because the second
  rollout began before the pending robots were known (exit-code-is-true).
seed: 910003
duration: 6m34s
until_stable: true
fleet:
  - {name: cart, count: 5}
  - {name: new1, late: true}
operators:
  - {name: laptop}
  - {name: second}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
  - {version: "1.3", size: 8KiB}
  - {version: "1.4", size: 8KiB}
story:
  - at: 30s
    by: laptop
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m10s, by: second, timeout: 10s, leave: second}
  - {at: 1m18s, by: laptop, timeout: 10s, invite: {groups: new1}}
  - {at: 1m38s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 1m48s, by: second, timeout: 10s, return: second}
  - {at: 2m8s, by: second, timeout: 10s, voters: {pick: second}}
  - at: 2m18s
    by: second
    timeout: 10s
    ship:
      version: "1.2"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - at: 2m29s
    by: second
    timeout: 10s
    ship:
      version: "1.3"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 3m9s, by: second, timeout: 10s, leave: second}
  - {at: 3m14s, by: laptop, timeout: 10s, return: laptop}
  - {at: 3m30s, by: second, timeout: 10s, return: second}
  - {at: 4m48s, by: laptop, timeout: 10s, merge: laptop}
  - {at: 4m58s, by: second, timeout: 10s, merge: second}
  - at: 5m8s
    by: laptop
    ship:
      version: "1.4"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m43s, for: 1m26s, pick: cart, switch_off: {}}
expect: {active: "1.4"}
