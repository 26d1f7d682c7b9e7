name: key-removed-before-a-merge
about: >
  While a merge is due and the voters are offline, an owner removes a release key. The command succeeded, but the removal
  was only stored on the laptop, and was discarded when another operator had published first (refusal-lasts).
seed: 109049
duration: 10m
fleet:
  - {name: cart, count: 5}
  - {name: new1, late: true}
  - {name: new2, late: true}
operators:
  - {name: laptop}
  - {name: second}
  - {name: third}
  - {name: ci, ci: true}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
  - {version: "1.3", size: 8KiB}
  - {version: "1", component: fleet-config, settings: [{name: SPEED, value: "1"}]}
story:
  - {at: 50s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 1m, by: third, timeout: 10s, voters: {pick: third}}
  - at: 1m10s
    by: third
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - at: 1m29s
    by: ci
    timeout: 10s
    ship:
      version: "1.2"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 2m9s, by: third, timeout: 10s, label: {pick: cart-2, set: {shelf: third}}}
  - at: 2m29s
    by: second
    timeout: 10s
    ship:
      version: fleet-config/1
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 3m9s, by: laptop, timeout: 10s, rollback: {reason: wrong}}
  - {at: 3m29s, by: second, timeout: 10s, revoke: cart-4}
  - {at: 4m6s, by: second, timeout: 10s, leave: second}
  - {at: 4m9s, by: third, timeout: 10s, leave: third}
  - {at: 4m17s, by: laptop, timeout: 10s, rollback: {reason: wrong}}
  - {at: 4m37s, by: laptop, timeout: 10s, remove_operator: ci}
  - {at: 4m57s, by: laptop, timeout: 10s, remove_key: ci}
  - {at: 5m17s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 5m27s, by: second, timeout: 10s, return: second}
  - {at: 5m47s, by: second, timeout: 10s, voters: {pick: second}}
  - {at: 5m57s, by: second, timeout: 10s, invite: {groups: new1}}
  - {at: 6m17s, by: second, timeout: 10s, invite: {groups: new2}}
  - {at: 7m17s, by: second, timeout: 10s, leave: second}
  - {at: 7m27s, by: third, timeout: 10s, return: third}
  - {at: 7m47s, by: third, timeout: 10s, voters: {pick: third}}
  - at: 7m57s
    by: third
    timeout: 10s
    ship:
      version: "1.3"
      waves: [100%]
      only: cart-1
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 8m54s, by: third, timeout: 10s, leave: third}
  - {at: 8m59s, by: laptop, timeout: 10s, return: laptop}
  - {at: 9m4s, by: second, timeout: 10s, return: second}
  - {at: 9m22s, by: third, timeout: 10s, return: third}
faults:
  - {at: 30s, for: 3m19s, partition: {groups: [second cart-3]}}
