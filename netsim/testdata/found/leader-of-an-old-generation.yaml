name: leader-of-an-old-generation
about: >
  A laptop leads generation 3 when it starts generation 4. Until its replica had stopped, it reported that term as one of
  generation 4 (one-leader).
seed: 740201
duration: 12m15s
until_stable: true
fleet:
  - {name: cart, count: 5}
operators:
  - {name: laptop}
  - {name: second}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1.2", size: 8KiB}
story:
  - {at: 30s, by: laptop, timeout: 10s, leave: laptop}
  - at: 38s
    by: second
    timeout: 10s
    ship:
      version: "1.1"
      waves: [100%]
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
  - {at: 59s, by: second, timeout: 10s, revoke: cart-5}
  - {at: 1m19s, by: second, timeout: 10s, leave: second}
  - {at: 1m29s, by: laptop, timeout: 10s, return: laptop}
  - {at: 1m49s, by: laptop, timeout: 10s, voters: {pick: laptop}}
  - {at: 1m59s, by: laptop, timeout: 10s, rollback: {reason: wrong}}
  - {at: 2m19s, by: laptop, timeout: 10s, voters: {}}
  - {at: 2m39s, by: laptop, timeout: 10s, leave: laptop}
  - {at: 2m44s, by: second, timeout: 10s, return: second}
  - {at: 2m45s, by: laptop, timeout: 10s, return: laptop}
  - {at: 3m55s, by: second, timeout: 10s, merge: second}
  - {at: 4m5s, by: laptop, timeout: 10s, merge: laptop}
  - at: 4m15s
    by: second
    ship:
      version: "1.2"
      waves: [100%]
      replace: true
      soak: 2s
      batch: 100%
      min_healthy: 2s
      install_deadline: 30s
faults:
  - {at: 1m24s, for: 1m15s, pick: cart, switch_off: {}}
expect: {active: "1.2"}
