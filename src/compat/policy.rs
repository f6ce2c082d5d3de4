//! The released `Rule`, which is exhaustive and so cannot gain variants, and the methods that take it.

use std::str::FromStr;

use crate::domain::auth::identity::Identity;
use crate::domain::auth::policy::rules::{self, UnknownRule};
use crate::domain::auth::policy::{AnyRule, Decision, Policy, Question, Target};
use crate::remote::policy::{NoAnswer, PolicyEnforcer};

macro_rules! released_rules {
    ($($variant:ident)+) => {
        /// A policy rule of release 0.1.0. [`AnyRule`] covers all rules.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
        #[expect(missing_docs, reason = "variants are named after their rules")]
        pub enum Rule { $($variant,)+ }

        impl Rule {
            /// Every variant.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)+];

            const fn in_table(self) -> rules::Rule {
                match self { $(Self::$variant => rules::Rule::$variant,)+ }
            }
        }
    };
}

released_rules! {
    Default Admin Owner AdminOrOwner AllTenants UseSudo EditManagedRecords HardDelete UseLowTtl CreateZone
    FindZones GetZone GetZones GetZoneServers CountZonesPendingNotify GetZoneNsRecords UpdateZone DeleteZone
    AbandonZone XfrZone PoolMoveZone ZoneCreateForcedPool UseBlacklistedZone CountZones PurgeZones ShareZone
    FindZoneShares FindProjectZoneShare GetZoneShare UnshareZone CreateRecordset UpdateRecordset
    DeleteRecordset GetRecordset FindRecordsets FindRecordset GetRecordsets CountRecordset FindRecords
    CountRecords CreateChangeset FindZoneChanges RollbackZone CreateZoneTransferRequest
    FindZoneTransferRequests GetZoneTransferRequest GetZoneTransferRequestDetailed UpdateZoneTransferRequest
    DeleteZoneTransferRequest CreateZoneTransferAccept GetZoneTransferAccept FindZoneTransferAccepts
    CreateZoneImport UpdateZoneImport DeleteZoneImport FindZoneImports GetZoneImport CreateZoneExport
    UpdateZoneExport DeleteZoneExport FindZoneExports GetZoneExport ZoneExport CreateTld FindTlds GetTld
    UpdateTld DeleteTld CreateTsigkey FindTsigkeys GetTsigkey UpdateTsigkey DeleteTsigkey CreateBlacklist
    FindBlacklists GetBlacklist UpdateBlacklist DeleteBlacklist CreatePool FindPools FindPool GetPool
    UpdatePool DeletePool FindServiceStatus FindServiceStatuses UpdateServiceStatus DeleteServiceStatus
    FindTenants GetTenant CountTenants GetQuotas SetQuota ResetQuotas
}

impl Rule {
    /// The name in policy files.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.in_table().name()
    }

    /// Returns true if the rule requires a project-scoped token.
    #[must_use]
    pub const fn wants_project_scope(self) -> bool {
        self.in_table().wants_project_scope()
    }

    /// The legacy default, which does not distinguish readers from members of the owning project.
    #[must_use]
    pub fn legacy_text(self) -> &'static str {
        self.in_table().legacy_text()
    }

    /// The expression used when no policy file overrides the rule.
    #[must_use]
    pub const fn default_text(self) -> &'static str {
        self.in_table().default_text()
    }
}

impl FromStr for Rule {
    type Err = UnknownRule;

    fn from_str(name: &str) -> Result<Self, UnknownRule> {
        let found = Self::ALL.iter().find(|rule| rule.name() == name);
        found.copied().ok_or_else(|| UnknownRule { name: name.to_owned() })
    }
}

impl From<Rule> for AnyRule {
    fn from(rule: Rule) -> Self {
        Self(rule.in_table())
    }
}

impl Policy {
    /// Evaluates `rule` for `caller` and `target`, taking remote check results from `answers`.
    ///
    /// # Errors
    /// Returns the remote check that must be made first if `answers` has no result for it.
    pub fn judge(
        &self,
        rule: Rule,
        caller: &Identity,
        target: &Target<'_>,
        answers: &dyn Fn(&Question) -> Option<bool>,
    ) -> Result<Decision, Box<Question>> {
        self.judge_rule(rule.in_table(), caller, target, &|question| answers(question).map(Some))
    }

    /// Like [`Self::judge`], but denies access if a remote check would be needed.
    #[must_use]
    pub fn decide(&self, rule: Rule, caller: &Identity, target: &Target<'_>) -> Decision {
        self.judge(rule, caller, target, &|_| None).unwrap_or(Decision::Forbidden)
    }

    /// Returns true if `rule` allows `caller` to act on `target`. The system identity is always allowed.
    #[must_use]
    pub fn check(&self, rule: Rule, caller: &Identity, target: &Target<'_>) -> bool {
        self.decide(rule, caller, target) == Decision::Allowed
    }
}

impl PolicyEnforcer {
    /// Evaluates `rule` using only cached remote results.
    ///
    /// # Errors
    /// Returns the remote check to pass to [`Self::ask`] before trying again.
    pub fn judge(
        &self,
        rule: Rule,
        caller: &Identity,
        target: &Target<'_>,
    ) -> Result<Decision, Box<Question>> {
        self.judge_rule(rule.in_table(), caller, target)
    }

    /// Evaluates `rule`, running remote checks as needed.
    ///
    /// # Errors
    /// If a remote check fails.
    pub async fn decide(
        &self,
        rule: Rule,
        caller: &Identity,
        target: &Target<'_>,
    ) -> Result<Decision, NoAnswer> {
        self.decide_rule(rule.in_table(), caller, target).await
    }
}
