name: plan-of-a-rotated-key
about: >
  Two operators rotate their keys while they are apart. A laptop then holds the plan of the open rollout, but not its key.
  It requested that plan again and again without a pause, which used a whole core.
seed: 760146
duration: 12m49s
until_stable: true
fleet:
  - {name: cart, count: 5}
operators:
  - {name: laptop}
  - {name: second}
  - {name: ci, ci: true}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
  - {version: "1.3", size: 8KiB}
story:
  - {at: 50s, by: second, timeout: 10s, voters: {pick: second}}
  - at: 1m
    by: ci
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 1m40s, by: second, timeout: 10s, stolen: true, rotate: routine}
  - {at: 2m, by: laptop, timeout: 10s, stolen: true, rotate: routine}
  - at: 2m20s
    by: second
    timeout: 10s
    ship:
      version: "1.2"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 4m29s, by: second, timeout: 10s, merge: second}
  - {at: 4m39s, by: laptop, timeout: 10s, merge: laptop}
  - at: 4m49s
    by: second
    ship:
      version: "1.3"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 30s, for: 2m8s, partition: {groups: [second]}}
expect: {active: "1.3"}
