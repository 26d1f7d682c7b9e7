name: manual-rollback-of-a-pair
about: >-
  One robot is rolled back after a release was shipped together with its settings. The earlier release
  rejects those settings, so it must get its earlier values.
seed: 104312
duration: 1h10m
until_stable: true
world: {profile: narrow}
fleet:
  - {name: cart, count: 5, model: mk1, labels: {zone: a}}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB, rejects: NEW}
  - {version: "1.1", size: 300KiB, requires: NEW}
  - {version: "1.2", size: 64KiB}
  - {version: "1", component: fleet-config, settings: [{name: ID, value: "{n}"}]}
  - version: "3"
    component: fleet-config
    settings: [{name: ID, value: "{n}"}, {name: NEW, value: "1"}]
story:
  - after: joined
    timeout: 4m
    ship:
      version: fleet-config/1
      brief: true
      waves: [100%]
      batch: 100%
      install_deadline: 2m
      on_silence: fail
      lease: 40s
      on_operator_lost: advance
      on_canary_fail: hold
  - {after: done fleet-config/1, timeout: 4m, retry: cart-4}
  - after: done fleet-config/1
    timeout: 4m
    ship:
      version: "1.1"
      with_config: fleet-config/3
      brief: true
      waves: [50%, 100%]
      soak: 2s
      batch: 50%
      install_deadline: 2m
      on_silence: hold
      lease: 40s
      on_operator_lost: hold
      on_wave_fail: revert
  - after: done 1.1
    timeout: 4m
    ship:
      version: "1.2"
      brief: true
      waves: [100%]
      soak: 20s
      batch: 2
      install_deadline: 2m
      on_silence: hold
      lease: 10s
      on_wave_fail: revert
  - {after: done 1.2, timeout: 4m, rollback: {only: cart-5}}
  - {after: leader + 40s, timeout: 4m, retry: robots}
faults:
  - {at: 1m, pick: random 1 of followers, switch_off: {}}
  - when: staged fleet-config/1
    timeout: 2m
    pick: random 1 of canaries
    switch_off: {silent: true}
