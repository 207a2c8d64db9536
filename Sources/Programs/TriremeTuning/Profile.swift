// A profile: where a replica's thread runs and how it idles, and what the host should be set to for that.
import TriremeConfiguration

package struct Profile: Sendable, Equatable {
    package typealias Placement = PlacementProfile

    package var name: String
    /// One sentence for the person who chooses.
    package var purpose: String
    /// The tuned profile of Tuning/tuned that goes with it.
    package var tuned: String?
    package var placement: Placement
    /// By the settings' names.
    package var settings: [String: Wanted]

    package init(
        name: String, purpose: String, tuned: String?, placement: Placement, settings: [String: Wanted]
    ) {
        self.name = name
        self.purpose = purpose
        self.tuned = tuned
        self.placement = placement
        self.settings = settings
    }
}
