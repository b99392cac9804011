//! The shell and the agent inject, prove and heal the same faults, also where those overlap.

use crate::support::place::Place;
use crate::support::program::{has, output};

#[test]
fn the_shell_and_the_agent_keep_it() {
    // Any fault that needs the agent gives it the others too.
    for (first, has_agent) in [
        ("'loss', percent = 20", false),
        ("'slow', up-to-ms = 20", true),
    ] {
        let place = Place::new("contract");
        let agent = if has_agent { "" } else { "!" };
        place.file("t.toml", &format!(
            "name = 't'\nsystem = 'etcd'\nlab.nodes = 3\n\
             load = {{ workload = 'register', clients = 6, rate = 50, time = '2m', until-recovered = true }}\n\
             fault = [{{ kind = {first}, target = ['n2'], at = '1s', for = '1s' }},\n\
             {{ kind = 'action', target = ['n2'], at = '2s', run = '{agent} test -e /run/schism-agent/schism' }},\n\
             {{ kind = 'partition', target = ['n1'], at = '3s', for = '4s' }},\n\
             {{ kind = 'kill', target = ['n1'], at = '4s', for = '1s' }},\n\
             {{ kind = 'pause', target = ['n2'], at = '9s', for = '1s' }},\n\
             {{ kind = 'stop', target = ['n3'], grace = '1s', at = '11s', for = '2s' }}]"
        ));
        let said = output(0, place.command("run t.toml").envs(std::env::vars()));
        has(
            &Vec::from_iter(said.split_whitespace()).join(" "),
            &["HELD", "12 of 12 proven"],
        );
    }
}
