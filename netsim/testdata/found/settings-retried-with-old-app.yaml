name: settings-retried-with-old-app
about: >
  Settings have failed, and a new release lifts their ban but fails too. The robot then gave them to the old release
  again (rolled-out-pairs).
seed: 60421
duration: 1h10m
until_stable: true
world: {profile: narrow, voters: {count: 2}}
fleet:
  - {name: cart, count: 2, model: mk1, labels: {zone: a}, radio: lte, up: 2Mbit/s, down: 20Mbit/s}
  - {name: tug, model: mk2, labels: {zone: a}}
  - {name: newcomer, model: mk1, labels: {zone: a}, radio: lte, late: true}
operators:
  - {name: laptop, radio: lte}
releases:
  - {version: "1.0", size: 8KiB, rejects: NEW}
  - version: "1.1"
    size: 8KiB
    shared: 50%
    behaviour: fails-after-reboot
    requires: NEW
    variants: [{model: mk1}]
  - version: "1.2"
    size: 300KiB
    shared: 50%
    behaviour: unhealthy-after 40s
    variants: [{model: mk1}, {model: mk2, behaviour: unhealthy-after 2s}]
  - version: "1"
    component: fleet-config
    settings: [{name: ID, value: fleet}, {name: TOKEN, value: hidden, secret: true}]
  - version: "3"
    component: fleet-config
    settings:
      - {name: ID, value: fleet}
      - {name: TOKEN, value: hidden, secret: true}
      - {name: NEW, value: "1"}
story:
  - after: joined + 5s
    timeout: 4m
    ship:
      version: fleet-config/1
      brief: true
      waves: [100%]
      soak: 2s
      batch: 2
      floors: [{label: zone, value: a, min_available: 1}]
      install_deadline: 30s
      max_rate: 32KiB
  - {after: done fleet-config/1, timeout: 4m, stolen: true, rotate: routine}
  - {after: wave fleet-config/1, timeout: 4m, invite: {groups: newcomer, over: 20s}}
  - after: done fleet-config/1
    timeout: 4m
    ship:
      version: "1.1"
      with_config: fleet-config/3
      brief: true
      waves: [20%, 50%, 100%]
      soak: 20s
      batch: 2
      floors: [{label: zone, value: a, min_available: 1}]
      install_deadline: 30s
      max_rate: 32KiB
  - after: in-quarantine 1.1
    timeout: 4m
    ship:
      version: "1.1"
      with_config: fleet-config/3
      brief: true
      waves: [50%, 100%]
      soak: 2s
      batch: 1
      floors: [{label: zone, value: a, min_available: 1}]
      install_deadline: 2m
      only_when: idle
      despite_quarantine: true
      reason: repaired
  - after: rolled-back 1.1
    timeout: 4m
    ship:
      version: "1.2"
      brief: true
      waves: [20%, 50%, 100%]
      batch: 2
      floors: [{label: zone, value: a, min_available: 1}]
      install_deadline: 30s
      max_rate: 32KiB
