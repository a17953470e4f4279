//! A network that can be partitioned between any two sites, in one or both directions. Each site is a namespace, and
//! another namespace routes between the sites and the host.

use std::net::Ipv4Addr;
use std::process::Command;

use crate::subnet::{Subnet, ip};

/// One of the sites, counted from 0.
pub type Site = u8;

/// A running network. Removed when dropped.
#[derive(Debug)]
pub struct Network {
    /// Link 0 leads to the host's network, and link N + 1 to site N.
    subnet: Subnet,
    /// Rules that drop packets, as `ip rule` takes them.
    cuts: Vec<[String; 4]>,
}

impl Network {
    /// Needs root.
    pub fn create(sites: Site) -> anyhow::Result<Self> {
        let network = Self { subnet: Subnet::acquire()?, cuts: Vec::new() };
        let router = network.router();
        ip(&["netns", "add", &router])?;
        network.enter(&router, &["sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward"])?;
        for site in 0..sites {
            let namespace = network.namespace(site);
            ip(&["netns", "add", &namespace])?;
            ip(&["-n", &namespace, "link", "set", "lo", "up"])?;
            network.connect(site + 1, &["-n", &namespace])?;
            ip(&["-n", &namespace, "route", "add", "default", "via", &network.subnet.far(site + 1).to_string()])?;
        }
        network.connect(0, &[])?;
        ip(&["route", "add", &network.subnet.prefix(), "via", &network.subnet.far(0).to_string()])?;
        Ok(network)
    }

    /// A site's address, which is reachable from all sites and the host.
    pub fn address(&self, site: Site) -> Ipv4Addr {
        self.subnet.near(site + 1)
    }

    /// A command that runs at a site. `ip` execs the program, so the child's PID is the program's.
    pub fn at(&self, site: Site, program: &std::path::Path) -> Command {
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.namespace(site)]).arg(program);
        command
    }

    /// Drops packets between two sites in both directions.
    pub fn cut(&mut self, one: Site, other: Site) -> anyhow::Result<()> {
        self.cut_one_way(one, other)?;
        self.cut_one_way(other, one)
    }

    /// Drops packets from one site to another.
    pub fn cut_one_way(&mut self, from: Site, to: Site) -> anyhow::Result<()> {
        let rule = ["from".to_owned(), self.address(from).to_string(), "to".to_owned(), self.address(to).to_string()];
        self.rule("add", &rule)?;
        self.cuts.push(rule);
        Ok(())
    }

    /// Removes all partitions.
    pub fn heal(&mut self) -> anyhow::Result<()> {
        std::mem::take(&mut self.cuts).iter().try_for_each(|rule| self.rule("del", rule))
    }

    fn rule(&self, verb: &str, rule: &[String; 4]) -> anyhow::Result<()> {
        let [from, sender, to, receiver] = rule;
        ip(&["-n", &self.router(), "rule", verb, from, sender, to, receiver, "blackhole"])
    }

    fn router(&self) -> String {
        self.subnet.namespace("router")
    }

    fn namespace(&self, site: Site) -> String {
        self.subnet.namespace(&format!("site{site}"))
    }

    /// Creates a veth pair: one device with the near address in the namespace that `place` selects, and one at the
    /// router.
    fn connect(&self, number: u8, place: &[&str]) -> anyhow::Result<()> {
        let (here, there) = (self.subnet.device(), format!("link{number}"));
        let router = self.router();
        let at = |arguments: &[&str]| ip(&[place, arguments].concat());
        at(&["link", "add", &here, "type", "veth", "peer", "name", &there, "netns", &router])?;
        at(&["address", "add", &format!("{}/30", self.subnet.near(number)), "dev", &here])?;
        at(&["link", "set", &here, "up"])?;
        ip(&["-n", &router, "address", "add", &format!("{}/30", self.subnet.far(number)), "dev", &there])?;
        ip(&["-n", &router, "link", "set", &there, "up"])
    }

    fn enter(&self, namespace: &str, command: &[&str]) -> anyhow::Result<()> {
        ip(&[&["netns", "exec", namespace], command].concat())
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    /// Whether the router would forward a packet from one site to the other. This needs neither python nor ping, which
    /// may be missing.
    fn reaches(network: &Network, from: Site, to: Site) -> bool {
        let (sender, receiver) = (network.address(from).to_string(), network.address(to).to_string());
        let link = format!("link{}", from + 1);
        ip(&["-n", &network.router(), "route", "get", &receiver, "from", &sender, "iif", &link]).is_ok()
    }

    #[test]
    fn sites_reach_each_other_unless_they_are_cut_as_root() {
        let mut network = Network::create(3).unwrap();
        assert!(network.at(0, Path::new("true")).status().unwrap().success());
        assert!(reaches(&network, 0, 1) && reaches(&network, 1, 0));
        network.cut_one_way(0, 1).unwrap();
        assert!(!reaches(&network, 0, 1) && reaches(&network, 1, 0) && reaches(&network, 0, 2));
        network.heal().unwrap();
        assert!(reaches(&network, 0, 1));
    }
}
